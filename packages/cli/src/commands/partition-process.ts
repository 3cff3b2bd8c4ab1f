import { flushCompileCache } from "node:module";

import { runPartitionProcess } from "@holdfast/server/supervisor";

import { defineCommand, type CliCommand } from "../command.ts";
import { toErrorReport } from "../error-report.ts";
import { toStartupError } from "../server/start-failure.ts";
import { tuneV8 } from "../server/v8-tuning.ts";

export const partitionProcess: CliCommand = defineCommand({
  run() {
    flushCompileCache(); // Flush now, so that a replacement starts quickly after this process is killed.
    tuneV8();
    runPartitionProcess((error, data) => toErrorReport(toStartupError(error, data)));
    return new Promise<never>(() => undefined);
  },
});
