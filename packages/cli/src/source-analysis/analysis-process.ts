/** Analyzes source files in a child process, so that the compiler blocks neither the server nor the handlers. */
import { execFile } from "node:child_process";
import { addAbortListener } from "node:events";
import { join, sep } from "node:path";

import type { CliEnv } from "../process-environment.ts";
import { cliSpawnCommand } from "../shared/cli-spawn-command.ts";

/** Includes the wait for the paths. The child process has a shorter limit for the analysis itself. */
const PROCESS_MS_MAX = 90_000;
/** Starts the line with the result, because a module that NODE_OPTIONS preloads can also write to stdout. */
export const RESULT_PREFIX = "holdfast-source-warnings:";

/**
 * Returns the warnings about files or directories, and their imports. The promise never rejects: a failure is a warning, and an
 * aborted analysis has no warnings. The compiler loads while `paths` is pending.
 *
 * After the first path, those outside the project's directory are skipped, because they can belong to a linked copy of the SDK.
 */
export async function analyzeSources(
  paths: readonly string[] | Promise<readonly string[]>,
  { directory, variables }: Pick<CliEnv, "directory" | "variables">,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  const { file, args } = cliSpawnCommand();
  const options = { cwd: directory, env: variables, timeout: PROCESS_MS_MAX, killSignal: "SIGKILL" } as const;
  try {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    const child = execFile(file, [...args, "analyze-sources"], options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else
        reject(
          new Error(stderr.trim().split("\n")[0] || `the process ended with ${error.signal ?? error.code}`),
        );
    });
    // The `signal` option would send SIGTERM, which a preloaded module can handle.
    using _listener = signal && addAbortListener(signal, () => child.kill("SIGKILL"));
    const [output] = await Promise.all([
      promise,
      Promise.resolve(paths).then((all) => {
        const own = all.filter((path, index) => index === 0 || path.startsWith(join(directory, sep)));
        // If the write fails, the callback reports the exit.
        return child.stdin?.on("error", () => {}).end(JSON.stringify(own));
      }),
    ]);
    const result = output.split("\n").find((line) => line.startsWith(RESULT_PREFIX)) ?? "";
    return JSON.parse(result.slice(RESULT_PREFIX.length)) as string[];
  } catch (error) {
    return signal?.aborted === true
      ? []
      : [`The source files could not be checked for mistakes: ${(error as Error).message}`];
  }
}
