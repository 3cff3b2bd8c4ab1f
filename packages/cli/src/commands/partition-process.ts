import { flushCompileCache } from "node:module";

import { runPartitionProcess } from "@holdfast/server/supervisor";

import { defineCommand, type CliCommand } from "../command.ts";
import { toErrorReport } from "../error-report.ts";
import { tuneGarbageCollector } from "../server/gc-tuning.ts";
import { toStartupError } from "../server/start-failure.ts";

export const partitionProcess: CliCommand = defineCommand({
  run() {
    flushCompileCache(); // Flush now, so that a replacement starts quickly after this process is killed.
    tuneGarbageCollector();
    runPartitionProcess((error, data) => toErrorReport(toStartupError(error, data)));
    return new Promise<never>(() => undefined);
  },
});
