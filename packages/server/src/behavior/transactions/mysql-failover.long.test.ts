import { fileURLToPath } from "node:url";

import { Child } from "@holdfast/testkit";

import { mysqlFailoverContract } from "./mysql-failover.contract.ts";

const PROGRAM = fileURLToPath(new URL("./testing/ledger-program.ts", import.meta.url));

mysqlFailoverContract(
  "TypeScript",
  (url, port) => new Child({ command: process.execPath, args: [PROGRAM, url, String(port)] }),
);
