import { existsSync } from "node:fs";

import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { originalCommand } from "../../model/run-plan.ts";
import { releasePort, reserveFreePort } from "../../network/free-port.ts";
import { SupervisedProcess, type ProgramExit } from "../supervisor/supervised-process.ts";
import { startProgram, type StartOptions } from "./start-program.ts";

export interface RunOnceOptions extends StartOptions {
  /** The command's name in the deployment's directory. */
  readonly name: string;
  readonly log: string;
}

/**
 * Runs a command in a deployment's directory. The command is stopped if this process exits, because the caller reruns it
 * after a restart. Before starting, this function waits for any run from an earlier process to exit, so that two migrations
 * never run concurrently.
 */
export async function runOnce(
  spec: InstanceSpec,
  command: string,
  options: RunOnceOptions,
  signal: AbortSignal,
): Promise<ProgramExit> {
  const { folders, name, log } = options;
  const graceMs = spec.graceMs ?? options.graceMs;
  const home = folders.instanceHome(spec.deployment, name);
  const earlier = existsSync(home) ? await SupervisedProcess.takeOver(home) : undefined;
  earlier?.stop(graceMs);
  await earlier?.exited;
  const port = await reserveFreePort();
  try {
    signal.throwIfAborted();
    const program = { name, commandLine: command, port, log, note: {}, needsCode: true };
    const running = await startProgram(spec, program, { ...options, lingerMs: 0 });
    const stop = (): void => running.stop(graceMs);
    signal.addEventListener("abort", stop, { once: true });
    if (signal.aborted) stop();
    const exit = await running.exited;
    signal.removeEventListener("abort", stop);
    signal.throwIfAborted();
    if (exit === undefined)
      throw new Error(`${spec.deployment}: the exit code of "${originalCommand(command)}" is unknown.`);
    return exit;
  } finally {
    releasePort(port);
    await options.containers?.release(home);
    await folders.leave(spec.deployment, name);
  }
}
