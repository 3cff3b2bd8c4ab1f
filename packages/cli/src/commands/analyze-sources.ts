import { json } from "node:stream/consumers";
import { runInNewContext } from "node:vm";

import { type CliCommand, defineCommand } from "../command.ts";
import { RESULT_PREFIX } from "../source-analysis/analysis-process.ts";

/** The process enforces this limit itself, so that it also ends if its parent is killed. */
const ANALYSIS_MS_MAX = 15_000;

/** An internal command that `dev` and `check` start in a child process. It reads a JSON array of paths from stdin. */
export const analyzeSourcesCommand: CliCommand = defineCommand({
  async run({ environment }) {
    // Exit explicitly, because a preloaded module may have open connections and timers.
    try {
      const { findSourceWarnings } = await import("../source-analysis/source-warnings.ts");
      const paths = (await json(process.stdin)) as string[];
      const analyze = (): string[] => findSourceWarnings(paths, environment.directory);
      // A timer cannot interrupt synchronous code.
      const result = JSON.stringify(runInNewContext("analyze()", { analyze }, { timeout: ANALYSIS_MS_MAX }));
      process.stdout.write(`\n${RESULT_PREFIX}${result}\n`, () => process.exit());
    } catch (error) {
      process.stderr.write(`${(error as Error).message}\n`, () => process.exit(1));
    }
    return await new Promise<never>(() => undefined);
  },
});
