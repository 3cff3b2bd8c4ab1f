import { spawn, type ChildProcess } from "node:child_process";
import type { Readable } from "node:stream";
import { fileURLToPath } from "node:url";

const WATCHDOG = fileURLToPath(new URL("watchdog.ts", import.meta.url));

/** Time for a program to end by itself before it is killed, ms. */
const GRACE_MS = 3_000;

export interface GuardedOptions {
  /** Run by the shell. */
  readonly commandLine: string;
  readonly directory: string;
  readonly environment: Readonly<Record<string, string>>;
  /** A file descriptor that both outputs go to, or "pipe". */
  readonly output: number | "pipe";
}

/** A program that runs under a watchdog, which terminates it when this process stops it or exits. */
export class GuardedProcess {
  /** Process id of the watchdog, which leads the process group. */
  readonly pid: number | undefined;
  /** Its outputs, when they are piped. */
  readonly outputs: readonly Readable[];
  /** Resolves with the exit code when the program has ended and nothing of its group is left. */
  readonly exited: Promise<number>;
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.pid = child.pid;
    this.outputs = [child.stdout, child.stderr].filter((output) => output !== null);
    this.exited = new Promise((resolve) => {
      child.once("error", () => resolve(-1));
      child.once("exit", (code) => {
        this.#killGroup();
        resolve(code ?? -1);
      });
    });
    // The watchdog may already have ended.
    child.stdin?.on("error", () => undefined);
  }

  static start({ commandLine, directory, environment, output }: GuardedOptions): GuardedProcess {
    const child = spawn(process.execPath, [WATCHDOG, String(GRACE_MS), commandLine], {
      cwd: directory,
      env: environment,
      stdio: ["pipe", output, output],
      detached: true,
    });
    return new GuardedProcess(child);
  }

  /** Asks it to end. Resolves when it has. */
  async stop(): Promise<void> {
    this.#child.stdin?.destroy();
    const overdue = setTimeout(() => this.#killGroup(), 2 * GRACE_MS);
    await this.exited;
    clearTimeout(overdue);
  }

  /** Kills processes that the program has left behind, even if its watchdog was killed. */
  #killGroup(): void {
    if (this.pid === undefined || process.platform === "win32") return;
    try {
      process.kill(-this.pid, "SIGKILL");
    } catch {
      // ESRCH: nothing is left, as it should be.
    }
  }
}
