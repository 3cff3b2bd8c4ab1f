import { spawnSync, type SpawnSyncOptions, type SpawnSyncReturns } from "node:child_process";

import { Child, type ChildOptions } from "./child.ts";

const ATTEMPTS_MAX = 3;

/** Runs a program to completion and returns its stdout. If it fails, the error includes its output. */
export async function runProgram(
  command: string,
  args: readonly string[],
  options: Omit<ChildOptions, "command" | "args"> = {},
): Promise<string> {
  const child = new Child({ ...options, command, args });
  const { code, stdout } = await child.ended;
  if (code !== 0) throw child.failure(`${[command, ...args].join(" ")} exited with code ${code}`);
  return stdout;
}

/**
 * Runs a build command that downloads dependencies. A failed command is retried, because the cause might have been the
 * network. The command is not retried if the program is missing.
 */
export function runBuild(
  command: string,
  args: readonly string[],
  options: Pick<SpawnSyncOptions, "cwd" | "env" | "timeout">,
): SpawnSyncReturns<string> {
  for (let attempts = 1; ; attempts++) {
    const done = spawnSync(command, args, { ...options, encoding: "utf8" });
    if (done.status === 0 || done.error !== undefined || attempts === ATTEMPTS_MAX) return done;
  }
}
