/** Serves the workload's handlers and prints the port it listens on. Usage: `handler-program.ts PORT LEDGER HOST`. */
import { serve } from "@holdfast/sdk";

import { workloadServices } from "./handlers.ts";
import { LedgerWriter } from "./ledger-file.ts";

const [port = "0", ledger = "", host = "127.0.0.1"] = process.argv.slice(2);
const endpoint = await serve({
  services: workloadServices(new LedgerWriter(ledger)),
  host,
  port: Number(port),
  log: () => {},
});
console.log(`listening ${endpoint.port}`);
