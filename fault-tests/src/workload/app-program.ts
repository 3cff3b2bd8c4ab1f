/** Like `handler-program.ts`, but serves the handlers as a route of a web app. Usage: `app-program.ts PORT LEDGER`. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { fetchHandler, toNodeHandler } from "@holdfast/sdk";

import { workloadServices } from "./handlers.ts";
import { LedgerWriter } from "./ledger-file.ts";

const [port = "0", ledger = ""] = process.argv.slice(2);
const handle = toNodeHandler(fetchHandler(workloadServices(new LedgerWriter(ledger)), { log: () => {} }));
const server = createServer((request, response) => void handle(request, response));
server.listen(Number(port), "127.0.0.1", () =>
  console.log(`listening ${(server.address() as AddressInfo).port}`),
);
