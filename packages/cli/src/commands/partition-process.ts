import { flushCompileCache } from "node:module";

import { runPartitionProcess } from "@holdfast/server/supervisor";

import { defineCommand, type Command } from "../command.ts";
import { toErrorReport } from "../error-report.ts";
import { tuneGarbageCollector } from "../server/garbage-collector.ts";
import { startFailure } from "../server/start-failure.ts";

export const partitionProcess: Command = defineCommand({
  options: {},
  examples: [],
  run() {
    flushCompileCache(); // Flush now, so that a replacement starts quickly after this process is killed.
    tuneGarbageCollector();
    runPartitionProcess((error, data) => toErrorReport(startFailure(error, data)));
    return new Promise<never>(() => undefined);
  },
});
