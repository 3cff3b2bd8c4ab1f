import { json } from "node:stream/consumers";

import { type CliCommand, defineCommand } from "../command.ts";
import { RESULT_PREFIX } from "../source-analysis/analysis-process.ts";

/** An internal command that `dev` and `check` start in a child process. It reads a JSON array of paths from stdin. */
export const analyzeSourcesCommand: CliCommand = defineCommand({
  async run({ environment }) {
    const paths = (await json(process.stdin)) as string[];
    const { findSourceWarnings } = await import("../source-analysis/source-warnings.ts");
    const result = JSON.stringify(findSourceWarnings(paths, environment.directory));
    // Exit explicitly, because a preloaded module may have open connections and timers.
    process.stdout.write(`\n${RESULT_PREFIX}${result}\n`, () => process.exit());
    return await new Promise<never>(() => undefined);
  },
});
