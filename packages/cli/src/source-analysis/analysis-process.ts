/** Analyzes source files in a child process, so that the compiler blocks neither the server nor the handlers. */
import { execFile } from "node:child_process";
import { join, sep } from "node:path";

import type { CliEnv } from "../process-environment.ts";
import { cliSpawnCommand } from "../shared/cli-spawn-command.ts";

const ANALYSIS_MS_MAX = 120_000;
/** Starts the line with the result, because a module that NODE_OPTIONS preloads can also write to stdout. */
export const RESULT_PREFIX = "holdfast-source-warnings:";

/**
 * Returns the warnings about files or directories, and their imports. The promise never rejects: a failure is a warning, and an
 * aborted analysis has no warnings.
 *
 * After the first path, those outside the project's directory are skipped, because they can belong to a linked copy of the SDK.
 */
export async function analyzeSources(
  paths: readonly string[],
  { directory, variables }: Pick<CliEnv, "directory" | "variables">,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const { file, args } = cliSpawnCommand();
  const options = { cwd: directory, env: variables, timeout: ANALYSIS_MS_MAX, signal };
  try {
    const output = await new Promise<string>((resolve, reject) => {
      const { stdin } = execFile(file, [...args, "analyze-sources"], options, (error, stdout, stderr) =>
        error
          ? reject(
              new Error(
                stderr.trim().split("\n")[0] || `the process ended with ${error.signal ?? error.code}`,
              ),
            )
          : resolve(stdout),
      );
      // If the write fails, the callback reports the exit.
      stdin
        ?.on("error", () => {})
        .end(
          JSON.stringify(paths.filter((path, index) => index === 0 || path.startsWith(join(directory, sep)))),
        );
    });
    const result = output.split("\n").find((line) => line.startsWith(RESULT_PREFIX)) ?? "";
    return JSON.parse(result.slice(RESULT_PREFIX.length)) as string[];
  } catch (error) {
    return signal?.aborted === true
      ? []
      : [`The source files could not be checked for mistakes: ${(error as Error).message}`];
  }
}
