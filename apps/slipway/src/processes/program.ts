import { spawn, type ChildProcess } from "node:child_process";
import { constants } from "node:os";

/** How long to wait for the last output of a program that has ended, ms. What it has started may keep its outputs open for ever. */
const LAST_WORDS_MS = 1_000;
/** Shells report a program that a signal has ended with this number and that of the signal. */
const SIGNALLED = 128;
const isWindows = process.platform === "win32";

export interface ProgramOptions {
  /** Run by the shell. */
  readonly commandLine: string;
  readonly directory: string;
  readonly environment: Readonly<Record<string, string>>;
  /** Gets both outputs, in the order in which they were written. */
  readonly onOutput: (data: Uint8Array) => void;
}

export interface ProgramEnd {
  /** The exit code. Undefined when it could not be started. */
  readonly code: number | undefined;
  /** How it ended, as part of a sentence. */
  readonly reason: string;
}

/** A command line with all that it starts, in a process group of its own. */
export class Program {
  /** Leader of the process group. */
  readonly pid: number | undefined;
  /** Resolves when nothing of its group is left and its output has arrived. */
  readonly exited: Promise<ProgramEnd>;
  /** Each kills it. */
  readonly #overdue: NodeJS.Timeout[] = [];

  private constructor(child: ChildProcess, onOutput: (data: Uint8Array) => void) {
    this.pid = child.pid;
    for (const output of [child.stdout, child.stderr]) {
      output?.on("data", onOutput).on("error", () => undefined); // "close" follows.
    }
    const closed = new Promise<void>((resolve) => child.once("close", () => resolve()));
    this.exited = new Promise<ProgramEnd>((resolve) => {
      child.once("error", (error) => {
        resolve({ code: undefined, reason: `it could not be started: ${error.message}` });
      });
      child.once("exit", (code, signal) => resolve(endOf(code, signal)));
    }).then(async (end) => {
      for (const timer of this.#overdue) clearTimeout(timer);
      signalGroup(this.pid, "SIGKILL"); // What it has left running.
      if (this.pid !== undefined) await within(LAST_WORDS_MS, closed);
      child.stdout?.destroy();
      child.stderr?.destroy();
      return end;
    });
  }

  static start({ commandLine, directory, environment, onOutput }: ProgramOptions): Program {
    // The shell is in the group too, and a signal to end is sent to the whole group. The shell has to wait for the program, which
    // may have something to finish: with a trap it does, and the program, unlike with an ignored signal, does not inherit it.
    const child = spawn(isWindows ? commandLine : `exec 2>&1; trap : TERM; ${commandLine}`, {
      shell: true,
      cwd: directory,
      env: environment,
      stdio: ["ignore", "pipe", "pipe"],
      detached: !isWindows,
      windowsHide: true,
    });
    return new Program(child, onOutput);
  }

  /** Asks it to end, and kills it when it has not within `graceMs`. Doing it again can only shorten that time. */
  end(graceMs: number): void {
    if (isWindows) {
      spawn("taskkill", ["/pid", String(this.pid), "/T", "/F"], { stdio: "ignore" });
      return;
    }
    if (this.#overdue.length === 0) signalGroup(this.pid, "SIGTERM");
    this.#overdue.push(setTimeout(() => signalGroup(this.pid, "SIGKILL"), graceMs));
  }
}

/** Signals all processes of a group. Does nothing when there are none. */
export function signalGroup(leader: number | undefined, signal: NodeJS.Signals): void {
  if (leader === undefined || isWindows) return;
  try {
    process.kill(-leader, signal);
  } catch {
    // ESRCH: nothing is left.
  }
}

export function endOf(exitCode: number | null, signal: NodeJS.Signals | null): ProgramEnd {
  const code = exitCode ?? SIGNALLED + (signal === null ? 0 : constants.signals[signal]);
  const name = Object.entries(constants.signals).find(([, number]) => SIGNALLED + number === code)?.[0];
  if (name === undefined) return { code, reason: `its process ended with exit code ${code}` };
  const cause = name === "SIGKILL" ? ", as the system does when memory runs out" : "";
  return { code, reason: `its process was ended by ${name}${cause}` };
}

export async function within(ms: number, wait: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([wait, new Promise<void>((resolve) => (timer = setTimeout(resolve, ms)))]);
  clearTimeout(timer);
}
