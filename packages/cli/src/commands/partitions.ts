import { resolve } from "node:path";

import { formatDuration, formatBytes, escapeLine } from "@holdfast/protocol";
import { growPartitionCount, GrowthError } from "@holdfast/server/backup";

import { CliError, usageError } from "../cli-error.ts";
import { type CliCommand, defineCommand, stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { toStartupError } from "../server/start-failure.ts";

export const grow: CliCommand = defineCommand({
  description:
    "Stop the server and create a backup first, because only a restore reduces the number of partitions. IDs, state and in-flight " +
    "invocations are kept. If the command is interrupted, repeat it. " +
    "For a shared log, first move the data into a directory with holdfast log copy. See docs/operations/partitions.md.",
  args: [{ name: "count", help: "the new number of partitions, a multiple of the current number" }],
  options: { data: stringFlag("DIR", "the data directory of the stopped server") },
  examples: [
    { line: "holdfast partitions grow 4 --data ./data", help: "spread the data over four partitions" },
  ],
  async run({ args: [text = ""], options, out, environment }) {
    if (!/^\d+$/.test(text) || options.data === undefined)
      throw usageError("Specify a number of partitions and a data directory", {
        hint: "For example: holdfast partitions grow 4 --data ./data",
      });
    const [count, directory] = [Number(text), resolve(environment.directory, options.data)];
    try {
      const previous = await growPartitionCount(directory, count, {
        onEstimate: ({ bytes, ms }) =>
          out.note(
            `Copying ${formatBytes(bytes)} into ${count} partitions. This takes about ${formatDuration(ms, 1)}, and needs as much free disk space.`,
          ),
        onNotice: (message) => out.note(escapeLine(message)),
      });
      out.result({ directory, previous, count }, () =>
        out.print(
          `${escapeLine(directory)} ${previous === count ? "already" : "now"} has ${count} partitions.`,
        ),
      );
    } catch (error) {
      if (!(error instanceof GrowthError)) throw toStartupError(error, directory);
      throw new CliError("growth-rejected", error.message, {
        exitCode: ExitCode.conflict,
        hint: error.hint,
        cause: error,
      });
    }
  },
});
