import { spawn, type ChildProcess } from "node:child_process";
import { constants } from "node:os";

import { killWindowsProcessTree } from "./kill-windows-tree.ts";
import { signalProcess } from "./orphans.ts";

/** How long to wait for remaining output after a program exits. Its child processes may keep the output streams open forever. */
const FINAL_OUTPUT_MS = 1_000;
/** For a program killed by a signal, shells report this number plus the signal number as the exit code. */
const SIGNALLED = 128;
const isWindows = process.platform === "win32";

/**
 * A prefix for a command line whose later programs must not start after `end`. A program that shuts down cleanly exits with 0, so
 * `export && cleanup` would otherwise continue. SIGURG, which programs ignore, distinguishes `end` from a script's own `kill 0`.
 */
export const SKIP_REST_WHEN_ENDED = "trap 'exit $?' URG; ";

export interface ProcessGroupOptions {
  /** The command line, which a shell runs. */
  readonly commandLine: string;
  readonly directory: string;
  readonly environment: Readonly<Record<string, string>>;
  /** Receives stdout and stderr, in the order in which they were written. */
  readonly onOutput: (data: Uint8Array) => void;
}

export interface ExitStatus {
  /** The exit code. Undefined if the program could not be started. */
  readonly code: number | undefined;
  /** How the program exited, as a sentence fragment. */
  readonly reason: string;
  /** True if the program was, or probably was, killed for exceeding its memory limit. */
  readonly isOutOfMemory?: boolean;
  /** True if the container engine was unreachable, so that the program did not start or its exit code is unknown. */
  readonly isEngineGone?: boolean;
}

/** Runs a command line and its child processes in their own process group. */
export class ProcessGroup {
  /** The PID of the process group leader. */
  readonly pid: number | undefined;
  /** Resolves when the whole process group has exited and its output has been read. */
  readonly exited: Promise<ExitStatus>;
  readonly #child: ChildProcess;
  /** The timers that kill the program after a grace period. */
  readonly #overdue: NodeJS.Timeout[] = [];

  private constructor(child: ChildProcess, onOutput: (data: Uint8Array) => void) {
    this.#child = child;
    this.pid = child.pid;
    for (const output of [child.stdout, child.stderr]) {
      output?.on("data", onOutput).on("error", () => undefined); // A "close" event follows.
    }
    const closed = new Promise<void>((resolve) => child.once("close", () => resolve()));
    this.exited = new Promise<ExitStatus>((resolve) => {
      child.once("error", (error) => {
        resolve({ code: undefined, reason: `it could not be started: ${error.message}` });
      });
      child.once("exit", (code, signal) => resolve(toExitStatus(code, signal)));
    }).then(async (end) => {
      for (const timer of this.#overdue) clearTimeout(timer);
      signalProcessGroup(this.pid, "SIGKILL"); // Kill any processes that the program left running.
      if (this.pid !== undefined) await waitAtMost(FINAL_OUTPUT_MS, closed);
      child.stdout?.destroy();
      child.stderr?.destroy();
      return end;
    });
  }

  static start({ commandLine, directory, environment, onOutput }: ProcessGroupOptions): ProcessGroup {
    // SIGTERM goes to the whole group, including the shell. The trap makes the shell wait for the program, which may need
    // time to shut down. Unlike an ignored signal, a trap is not inherited by the program.
    const child = spawn(isWindows ? commandLine : `exec 2>&1; trap : TERM; ${commandLine}`, {
      shell: true,
      cwd: directory,
      env: environment,
      stdio: ["ignore", "pipe", "pipe"],
      detached: !isWindows,
      windowsHide: true,
    });
    return new ProcessGroup(child, onOutput);
  }

  /** Asks the program to exit, and kills it after `graceMs`. Calling this again can only shorten the grace period. */
  end(graceMs: number): void {
    if (isWindows) return killWindowsProcessTree(this.#child);
    if (this.#overdue.length === 0) {
      this.#child.kill("SIGURG");
      signalProcessGroup(this.pid, "SIGTERM");
    }
    this.#overdue.push(setTimeout(() => signalProcessGroup(this.pid, "SIGKILL"), graceMs));
  }
}

/** Signals all processes of a group. Does nothing when there are none. */
export function signalProcessGroup(leader: number | undefined, signal: NodeJS.Signals): void {
  if (leader === undefined || isWindows) return;
  signalProcess(-leader, signal);
}

export function toExitStatus(exitCode: number | null, signal: NodeJS.Signals | null): ExitStatus {
  const code = exitCode ?? SIGNALLED + (signal === null ? 0 : constants.signals[signal]);
  const name = Object.entries(constants.signals).find(([, number]) => SIGNALLED + number === code)?.[0];
  if (name === undefined) return { code, reason: `its process exited with code ${code}` };
  const cause = name === "SIGKILL" ? ", possibly because the system ran out of memory" : "";
  return { code, reason: `its process was terminated by ${name}${cause}` };
}

export async function waitAtMost(ms: number, wait: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([wait, new Promise<void>((resolve) => (timer = setTimeout(resolve, ms)))]);
  clearTimeout(timer);
}
