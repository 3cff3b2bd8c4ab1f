import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";

import { atExit } from "./at-exit.ts";
import { logOutput } from "./test-logs.ts";

export type ChildOptions = {
  readonly command: string;
  readonly args: readonly string[];
  /**
   * Additional environment variables. The child also inherits this process's environment, except for the variables that
   * configure the test or harness itself.
   */
  readonly environment?: Readonly<NodeJS.ProcessEnv>;
  readonly directory?: string;
  readonly stdin?: string;
  /** A file that receives the child's output, so that the output does not wake this process. */
  readonly logFile?: string;
  /** Closes the reading end of the child's stdout, as `| head` does. */
  readonly closeOutput?: boolean;
  /** Opens an IPC channel to the child, which must be a Node program. */
  readonly hasChannel?: boolean;
};

export type Exit = { readonly code: number | null; readonly signal: NodeJS.Signals | null };
export type ChildResult = Exit & { readonly stdout: string; readonly stderr: string };

/**
 * The timeout for expected output. It is shorter than the test timeouts, because a test timeout error does not show what the
 * process printed.
 */
const WORD_MS_MAX = 180_000;
const STOP_MS_MAX = 5_000;
/** The maximum timer delay. Node's timers fire immediately for longer delays. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** The number of output characters included in an error. */
const SHOWN_CHARACTERS = 4_000;

/** A child process. If it is still running when this process exits, it is killed along with its descendants. */
export class Child implements AsyncDisposable {
  /** Resolves when the process has exited. Its descendants may still hold its output open. */
  readonly exited: Promise<Exit>;
  /** Resolves when the process has exited and all of its output has arrived. */
  readonly ended: Promise<ChildResult>;
  readonly #process: ChildProcess;
  readonly #logFile: string | undefined;
  readonly #waiting = new Set<() => void>();
  #stdout = "";
  #stderr = "";
  /** The offset in `#stdout` of the next line that `line` has not yet read. */
  #seen = 0;
  #exit: Exit | undefined;
  #hasEnded = false;

  constructor(options: ChildOptions) {
    this.#logFile = options.logFile;
    this.#process = start(options);
    const { stdin, stdout, stderr } = this.#process;
    const log = logOutput(options.command, this.#process);
    log(`${new Date().toISOString()} ${[options.command, ...options.args].join(" ")}\n`);
    // A program may exit without reading its stdin.
    stdin?.on("error", () => undefined).end(options.stdin);
    if (options.closeOutput === true) stdout?.destroy();
    stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.#stdout += text;
      this.#notifyWaiters();
    });
    stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr += text;
      this.#notifyWaiters();
    });
    const forget = atExit(() => this.signalAll("SIGKILL"));
    this.exited = new Promise((resolve) => {
      const over = (exit: Exit): void => {
        this.#exit ??= exit;
        forget();
        resolve(this.#exit);
      };
      this.#process.once("exit", (code, signal) => over({ code, signal }));
      this.#process.once("error", (error) => {
        this.#stderr += String(error);
        over({ code: null, signal: null });
      });
    });
    this.ended = new Promise((resolve) => {
      this.#process.once("close", (code, signal) => {
        log(`\n${new Date().toISOString()} exited with ${signal ?? `code ${code}`}\n`);
        this.#hasEnded = true;
        this.#notifyWaiters();
        resolve({ code, signal, stdout: this.#stdout, stderr: this.#stderr });
      });
    });
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  /** The exit status, or `undefined` while the process is running. */
  get exit(): Exit | undefined {
    return this.#exit;
  }

  /** Everything that the process has printed so far. */
  get output(): string {
    if (this.#logFile !== undefined) return readFileSync(this.#logFile, "utf8");
    return `${this.#stdout}${this.#stderr}`;
  }

  /** Waits for the next stdout line for which `read` returns a value. Earlier lines are skipped permanently. */
  line<Value>(what: string, read: (line: string) => Value | undefined, msMax?: number): Promise<Value> {
    return this.#until(what, () => this.#nextLine(read), msMax);
  }

  /** Waits until the output matches `expected`. */
  says(expected: RegExp, msMax?: number): Promise<RegExpExecArray> {
    return this.#until(String(expected), () => expected.exec(this.output) ?? undefined, msMax);
  }

  /** Waits for the next IPC message. Rejects if the process exits first. */
  async message<Message>(): Promise<Message> {
    const { promise, resolve, reject } = Promise.withResolvers<Message>();
    const listener = (message: unknown): void => resolve(message as Message);
    this.#process.once("message", listener);
    void this.exited.then(() => reject(this.failure("the process exited before it sent a message")));
    try {
      return await promise;
    } finally {
      this.#process.off("message", listener);
    }
  }

  onMessage(listener: (message: unknown) => void): void {
    this.#process.on("message", listener);
  }

  send(message: object): void {
    this.#process.send?.(message);
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#exit === undefined) this.#process.kill(signal);
  }

  /** Sends a signal to the process and its descendants. */
  signalAll(signal: NodeJS.Signals): void {
    if (this.#exit !== undefined || this.#process.pid === undefined) return;
    for (const pid of descendantsOf(this.pid)) killProcess(pid, signal);
    this.#process.kill(signal);
  }

  /** Sends SIGKILL to the process and its descendants. Killing only a tracer would leave the traced process running. */
  async kill(): Promise<void> {
    this.signalAll("SIGKILL");
    await this.exited;
  }

  /** Sends SIGTERM, and kills the process if it has not exited after five seconds. */
  async stop(): Promise<Exit> {
    this.signal("SIGTERM");
    const overdue = setTimeout(() => this.signalAll("SIGKILL"), STOP_MS_MAX);
    const exit = await this.exited;
    clearTimeout(overdue);
    return exit;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }

  /** Returns an error that includes the end of the process's output. */
  failure(what: string): Error {
    return new Error(`${what}\n${this.output.slice(-SHOWN_CHARACTERS)}`);
  }

  #notifyWaiters(): void {
    for (const check of this.#waiting) check();
  }

  async #until<Value>(what: string, find: () => Value | undefined, msMax = WORD_MS_MAX): Promise<Value> {
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const check = (): void => {
      const found = find();
      if (found !== undefined) {
        this.#waiting.delete(check);
        resolve(found);
      } else if (this.#hasEnded) {
        const how = this.#exit?.signal ?? `exit code ${this.#exit?.code}`;
        reject(this.failure(`the process exited (${how}) before it printed ${what}`));
      }
    };
    const giveUp = (): void => reject(this.failure(`timed out after ${msMax} ms waiting for ${what}`));
    const timer = setTimeout(giveUp, Math.min(msMax, TIMER_MS_MAX));
    this.#waiting.add(check);
    check();
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      this.#waiting.delete(check);
    }
  }

  #nextLine<Value>(read: (line: string) => Value | undefined): Value | undefined {
    for (;;) {
      const end = this.#stdout.indexOf("\n", this.#seen);
      if (end === -1) return undefined;
      const value = read(this.#stdout.slice(this.#seen, end));
      this.#seen = end + 1;
      if (value !== undefined) return value;
    }
  }
}

/** Sends a signal to a process that may already have exited. */
export function killProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function start(options: ChildOptions): ChildProcess {
  const log = options.logFile === undefined ? "pipe" : openSync(options.logFile, "a");
  const input = options.stdin === undefined ? "ignore" : "pipe";
  try {
    return spawn(options.command, options.args, {
      env: { ...environmentOfPrograms(), ...options.environment },
      stdio: [input, log, log, ...(options.hasChannel === true ? (["ipc"] as const) : [])],
      serialization: "advanced",
      ...(options.directory === undefined ? {} : { cwd: options.directory }),
    });
  } finally {
    if (typeof log === "number") closeSync(log);
  }
}

/** Returns the environment for child programs, without the variables that configure the test or harness itself. */
function environmentOfPrograms(): NodeJS.ProcessEnv {
  const ours = /^(HOLDFAST_|RESTATE_|DBOS_|FAKETIME|(NODE_OPTIONS|NODE_TEST_CONTEXT|LD_PRELOAD)$)/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !ours.test(name)));
}

/** Returns the ids of a process's descendants, deepest first. On Windows, the children of a Node process end with it. */
function descendantsOf(pid: number): number[] {
  if (process.platform === "win32") return [];
  if (process.platform !== "linux") {
    const children = spawnSync("pgrep", ["-P", String(pid)], { encoding: "utf8" }).stdout.match(/\d+/g) ?? [];
    return children.map(Number).flatMap((child) => [...descendantsOf(child), child]);
  }
  let threads: string[];
  try {
    threads = readdirSync(`/proc/${pid}/task`);
  } catch {
    return []; // The process has exited.
  }
  return threads.flatMap((thread) =>
    childrenOfThread(pid, thread).flatMap((child) => [...descendantsOf(child), child]),
  );
}

function childrenOfThread(pid: number, thread: string): number[] {
  try {
    return readFileSync(`/proc/${pid}/task/${thread}/children`, "utf8")
      .split(" ")
      .map(Number)
      .filter((child) => child > 0);
  } catch {
    return []; // The thread has exited in the meantime.
  }
}
