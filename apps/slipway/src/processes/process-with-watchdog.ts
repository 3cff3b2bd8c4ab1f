import { spawn, type ChildProcess } from "node:child_process";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";

import { signalProcessGroup, type ProcessGroupOptions } from "./process-group.ts";

const WATCHDOG = fileURLToPath(new URL("watchdog.ts", import.meta.url));

/** How long a program has to exit before it is killed. */
const GRACE_MS = 3_000;

export interface WatchdogGuardedProcessOptions extends Omit<ProcessGroupOptions, "onOutput"> {
  /** The file descriptor for both stdout and stderr, or "pipe". */
  readonly output: number | "pipe";
}

/** A program that runs under a watchdog, which terminates it when this process stops it or exits. */
export class WatchdogGuardedProcess {
  /** Process id of the watchdog, which leads the process group. */
  readonly pid: number | undefined;
  /** The stdout and stderr streams, if they are piped. */
  readonly outputs: readonly Readable[];
  /** Resolves with the exit code when the program has exited and its process group has been killed. */
  readonly exited: Promise<number>;
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.pid = child.pid;
    this.outputs = [child.stdout, child.stderr].filter((output) => output !== null);
    this.exited = new Promise((resolve) => {
      child.once("error", () => resolve(-1));
      child.once("exit", (code) => {
        signalProcessGroup(this.pid, "SIGKILL"); // The program may have left processes behind, even if its watchdog was killed.
        resolve(code ?? -1);
      });
    });
    // The watchdog may have exited already.
    child.stdin?.on("error", () => undefined);
  }

  static start({
    commandLine,
    directory,
    environment,
    output,
  }: WatchdogGuardedProcessOptions): WatchdogGuardedProcess {
    const child = spawn(process.execPath, [WATCHDOG, String(GRACE_MS), commandLine], {
      cwd: directory,
      env: environment,
      stdio: ["pipe", output, output],
      detached: true,
      windowsHide: true,
    });
    return new WatchdogGuardedProcess(child);
  }

  /** Asks the program to exit. Resolves when it has exited. */
  async stop(): Promise<void> {
    this.#child.stdin?.destroy();
    const overdue = setTimeout(() => signalProcessGroup(this.pid, "SIGKILL"), 2 * GRACE_MS);
    await this.exited;
    clearTimeout(overdue);
  }
}
