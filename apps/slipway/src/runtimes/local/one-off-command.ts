import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import { constants } from "node:os";
import { Readable } from "node:stream";

import { TerminalError } from "@holdfast/sdk/v1";

import { isWindowsShell } from "../../builders/shell-quoting.ts";
import type { InstanceSpec, RunningOneOffCommand } from "../../model/interfaces/region.ts";
import { stripEnvScript } from "../../model/run-plan.ts";
import { releasePort, reserveFreePort } from "../../network/free-port.ts";
import { sendJsonLine } from "../../processes/json-lines.ts";
import { killOrphans } from "../../processes/orphans.ts";
import { signalProcessGroup, SKIP_REST_WHEN_ENDED } from "../../processes/process-group.ts";
import { SupervisedProcess, type ProgramExit } from "../supervisor/supervised-process.ts";
import {
  acquireAppFolder,
  requireContainerEngine,
  type AppProcessOptions,
  startAppProcess,
} from "./start-app-process.ts";

/** Shells report a program that was killed by a signal as this number plus the signal number. */
const SIGNALLED = 128;

/**
 * Returns a command-line prefix that starts a second shell in the process group. That shell blocks on file descriptor 3, and
 * kills the group when the descriptor closes, either because Slipway closes it or because Slipway is killed. Unlike the
 * watchdog in `watchdog.ts`, this approach leaves stdin available to the command.
 */
function guard(graceMs: number): string {
  const end = `kill -TERM 0; sleep ${Math.ceil(graceMs / 1_000)}; kill -KILL 0`;
  return `(trap "" TERM; (read _ <&3; ${end}) >/dev/null 2>&1 </dev/null &); exec 3<&-; `;
}

/**
 * Starts a command in a deployment's directory, registered there as `name`. The command is not taken over after Slipway
 * restarts.
 */
export async function startOneOffCommand(
  spec: InstanceSpec,
  { name, commandLine }: { readonly name: string; readonly commandLine: string },
  options: AppProcessOptions,
): Promise<RunningOneOffCommand> {
  if (process.platform === "win32")
    throw new TerminalError(
      'One-off commands are not available on Windows. Set "release" in slipway.json, or run Slipway in WSL.',
      { code: "invalid", status: 400 },
    );
  const port = await reserveFreePort();
  try {
    const location = await acquireAppFolder(spec, { name, commandLine, port, hasInput: true }, options);
    const graceMs = spec.graceMs ?? options.graceMs;
    const [program, args] =
      location.container === undefined
        ? ["/bin/sh", ["-c", guard(graceMs) + commandLine, "sh"]]
        : [process.execPath, [requireContainerEngine(options).commandHolder, String(graceMs)]];
    const child = spawn(program, args, {
      cwd: location.directory,
      env: location.environment,
      stdio: ["pipe", "pipe", "pipe", "pipe"],
      detached: true,
    });
    await once(child, "spawn");
    for (const stream of child.stdio) stream?.on("error", () => undefined); // The command has exited, which `exited` reports.
    if (location.container !== undefined) sendJsonLine(child.stdio[3] as Socket, location.container);
    const exited = new Promise<number>((resolve) => {
      child.once("exit", (code, signal) => {
        signalProcessGroup(child.pid, "SIGKILL"); // Kill its remaining children and the guard.
        killOrphans(options.folders.instanceHome(spec.deployment, name)); // Kill processes that left the group.
        releasePort(port);
        resolve(code ?? SIGNALLED + (signal === null ? 0 : constants.signals[signal]));
      });
    });
    const output = mergeOutput(child);
    const stop = (): void => void child.stdio[3]?.destroy();
    return { input: child.stdin, output, exited, stop, ignoreOutput: () => void output.destroy() };
  } catch (error) {
    releasePort(port);
    throw error;
  }
}

/** Merges stdout and stderr in arrival order. */
function mergeOutput(child: ChildProcess): Readable {
  const resume = (): void => {
    child.stdout?.resume();
    child.stderr?.resume();
  };
  const output = new Readable({ objectMode: true, read: resume });
  for (const kind of ["stdout", "stderr"] as const) {
    child[kind]?.on("data", (data: Uint8Array) => {
      if (!output.destroyed && !output.push({ kind, data })) child[kind]?.pause();
    });
  }
  child.once("close", () => output.push(null));
  return output.once("close", resume);
}

export interface OneOffCommandOptions extends AppProcessOptions {
  /** The command's name in the deployment's directory. */
  readonly name: string;
  readonly log: string;
}

/**
 * Runs a command in a deployment's directory. The command is stopped if this process exits. Before starting, this function
 * waits for any run from an earlier process to exit, so that two migrations never run concurrently.
 */
export async function runLocalOneOffCommand(
  spec: InstanceSpec,
  command: string,
  options: OneOffCommandOptions,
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
    // A container's shell is ended by the container's own stop.
    const commandLine = spec.image !== undefined || isWindowsShell ? command : SKIP_REST_WHEN_ENDED + command;
    const program = { name, commandLine, port, log, note: {}, needsCode: true };
    const running = await startAppProcess(spec, program, { ...options, lingerMs: 0 });
    const stop = (): void => running.stop(graceMs);
    signal.addEventListener("abort", stop, { once: true });
    if (signal.aborted) stop();
    const exit = await running.exited;
    signal.removeEventListener("abort", stop);
    signal.throwIfAborted();
    if (exit === undefined)
      throw new Error(`${spec.deployment}: the exit code of "${stripEnvScript(command)}" is unknown.`);
    return exit;
  } finally {
    releasePort(port);
    await options.containers?.release(home);
    await folders.leave(spec.deployment, name);
  }
}
