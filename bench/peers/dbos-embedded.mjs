// Runs DBOS embedded in a program, as it is designed to be used. Arguments: the database URL, and the warm-up and
// measurement durations in milliseconds.

import { DBOS } from "@dbos-inc/dbos-sdk";

import { runEmbeddedLoad, readLoadArguments } from "../src/handlers/embedded-load.ts";

const [database = ""] = process.argv.slice(2);
process.on("disconnect", () => process.exit());

const flow = DBOS.registerWorkflow(
  async (steps) => {
    let sum = 0;
    for (let step = 1; step <= steps; step++) sum += await DBOS.runStep(async () => step, { name: "step" });
    return sum;
  },
  { name: "flow" },
);

DBOS.setConfig({ name: "holdfast-bench", systemDatabaseUrl: database, logLevel: "warn" });
await DBOS.launch();
await runEmbeddedLoad(readLoadArguments(), async (key, steps) => {
  const handle = await DBOS.startWorkflow(flow, { workflowID: key })(steps);
  return handle.getResult();
});
await DBOS.shutdown();
process.disconnect();
