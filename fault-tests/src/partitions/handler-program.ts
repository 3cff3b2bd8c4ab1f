/** Like `workload/handler-program.ts`, but the handlers also report a request that starts two invocations. */
import { serve } from "@holdfast/sdk";

import { workloadServices } from "../workload/handlers.ts";
import { LedgerWriter } from "../workload/ledger-file.ts";

const [port = "0", ledger = "", host = "127.0.0.1"] = process.argv.slice(2);
const endpoint = await serve({
  services: workloadServices(new LedgerWriter(ledger), { hasUniqueTags: true }),
  host,
  port: Number(port),
  log: () => {},
});
console.log(`listening ${endpoint.port}`);
