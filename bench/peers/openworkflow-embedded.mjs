// Runs OpenWorkflow on SQLite with an in-process worker. Arguments: the database file, and the warm-up and measurement
// durations in milliseconds.

import { OpenWorkflow } from "openworkflow";
import { BackendSqlite } from "openworkflow/sqlite";

import { runEmbeddedLoad, readLoadArguments } from "../src/handlers/embedded-load.ts";

const [file = ""] = process.argv.slice(2);
process.on("disconnect", () => process.exit());

const backend = BackendSqlite.connect(file);
const engine = new OpenWorkflow({ backend });
const flow = engine.defineWorkflow({ name: "flow" }, async ({ input: steps, step }) => {
  let sum = 0;
  for (let number = 1; number <= steps; number++) sum += await step.run({ name: "step" }, () => number);
  return sum;
});

const load = readLoadArguments();
// By default, a worker runs one workflow at a time.
const worker = engine.newWorker({ concurrency: load.concurrency });
await worker.start();
await runEmbeddedLoad(load, async (key, steps) => {
  const handle = await flow.run(steps, { idempotencyKey: key });
  return handle.result();
});
await worker.stop();
await backend.stop();
process.disconnect();
