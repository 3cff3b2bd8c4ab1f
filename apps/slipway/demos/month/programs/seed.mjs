// A one-off command that adds a row to the ledger.

import { DatabaseSync } from "node:sqlite";

import { banner } from "./version.mjs";

const database = new DatabaseSync(`${process.env.DATA_DIR}/ledger.db`, { timeout: 30_000 });
database.prepare("INSERT INTO entry (body) VALUES (?)").run(process.argv[2]);
process.stdout.write(banner);
