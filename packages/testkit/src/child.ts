import { spawn, type ChildProcess } from "node:child_process";
import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";

import { atExit } from "./at-exit.ts";

export type ChildOptions = {
  readonly command: string;
  readonly args: readonly string[];
  /** Beside that of this process, without what is meant for this process alone. */
  readonly environment?: Readonly<NodeJS.ProcessEnv>;
  readonly directory?: string;
  readonly stdin?: string;
  /** Where its output goes, instead of to this process, which would be woken by it. */
  readonly logFile?: string;
  /** Closes the reading end of its stdout, as `| head` does. */
  readonly closeOutput?: boolean;
  /** For a Node program of ours that sends and receives messages. */
  readonly hasChannel?: boolean;
};

export type Exit = { readonly code: number | null; readonly signal: NodeJS.Signals | null };
export type Ended = Exit & { readonly stdout: string; readonly stderr: string };

/** For its next word. Shorter than the time limits of tests, which say nothing of what the process printed. */
const WORD_MS_MAX = 180_000;
const STOP_MS_MAX = 5_000;
/** More, and Node's timers fire at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Of its output, in an error. */
const SHOWN_CHARACTERS = 4_000;

/** A process that ends with this one at the latest, and what it started with it. */
export class Child implements AsyncDisposable {
  /** When the process is gone. What it started may still hold its output open. */
  readonly exited: Promise<Exit>;
  /** When all that it printed has arrived, too. */
  readonly ended: Promise<Ended>;
  readonly #process: ChildProcess;
  readonly #logFile: string | undefined;
  readonly #waiting = new Set<() => void>();
  #stdout = "";
  #stderr = "";
  /** Where in `#stdout` the next line begins that `line` has not seen. */
  #seen = 0;
  #exit: Exit | undefined;
  #hasEnded = false;

  constructor(options: ChildOptions) {
    this.#logFile = options.logFile;
    this.#process = start(options);
    const { stdin, stdout, stderr } = this.#process;
    // A program may end without having read it.
    stdin?.on("error", () => undefined).end(options.stdin);
    if (options.closeOutput === true) stdout?.destroy();
    stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.#stdout += text;
      this.#look();
    });
    stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr += text;
      this.#look();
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
        this.#hasEnded = true;
        this.#look();
        resolve({ code, signal, stdout: this.#stdout, stderr: this.#stderr });
      });
    });
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  /** How it ended; `undefined` while it runs. */
  get exit(): Exit | undefined {
    return this.#exit;
  }

  /** All that it has printed so far. */
  get output(): string {
    if (this.#logFile !== undefined) return readFileSync(this.#logFile, "utf8");
    return `${this.#stdout}${this.#stderr}`;
  }

  /** The next line of its stdout that `read` makes something of. Those before it are passed over, for good. */
  line<Value>(what: string, read: (line: string) => Value | undefined, msMax?: number): Promise<Value> {
    return this.#until(what, () => this.#nextLine(read), msMax);
  }

  /** Waits until this is in its output. */
  says(expected: RegExp, msMax?: number): Promise<RegExpExecArray> {
    return this.#until(String(expected), () => expected.exec(this.output) ?? undefined, msMax);
  }

  /** The next message it sends. Rejects when it ends before that. */
  async message<Message>(): Promise<Message> {
    const { promise, resolve, reject } = Promise.withResolvers<Message>();
    const listener = (message: unknown): void => resolve(message as Message);
    this.#process.once("message", listener);
    void this.exited.then(() => reject(this.failure("the process ended before it sent a message")));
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

  /** Also to what it started. */
  signalAll(signal: NodeJS.Signals): void {
    if (this.#exit !== undefined || this.#process.pid === undefined) return;
    for (const pid of [...descendantsOf(this.pid), this.pid]) killProcess(pid, signal);
  }

  /** `kill -9` of the process and of what it started: a tracer that is killed alone would leave what it traces. */
  async kill(): Promise<void> {
    this.signalAll("SIGKILL");
    await this.exited;
  }

  /** Asks it to end, and kills it when it has not after five seconds. */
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

  /** An error that shows the end of what it printed. */
  failure(what: string): Error {
    return new Error(`${what}\n${this.output.slice(-SHOWN_CHARACTERS)}`);
  }

  #look(): void {
    for (const look of this.#waiting) look();
  }

  async #until<Value>(what: string, find: () => Value | undefined, msMax = WORD_MS_MAX): Promise<Value> {
    const { promise, resolve, reject } = Promise.withResolvers<Value>();
    const look = (): void => {
      const found = find();
      if (found !== undefined) {
        this.#waiting.delete(look);
        resolve(found);
      } else if (this.#hasEnded) {
        const how = this.#exit?.signal ?? `exit code ${this.#exit?.code}`;
        reject(this.failure(`the process ended with ${how} before ${what}`));
      }
    };
    const giveUp = (): void => reject(this.failure(`${what} did not come within ${msMax} ms`));
    const timer = setTimeout(giveUp, Math.min(msMax, TIMER_MS_MAX));
    this.#waiting.add(look);
    look();
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      this.#waiting.delete(look);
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

/** Sends a signal to a process that may be gone already. */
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

/** The settings of a test or harness are not those of the programs that it starts. */
function environmentOfPrograms(): NodeJS.ProcessEnv {
  const ours = /^(HOLDFAST_|RESTATE_|DBOS_|FAKETIME|(NODE_OPTIONS|NODE_TEST_CONTEXT|LD_PRELOAD)$)/;
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !ours.test(name)));
}

/** Ids of the processes below this one, deepest first. Linux only. */
function descendantsOf(pid: number): number[] {
  let threads: string[];
  try {
    threads = readdirSync(`/proc/${pid}/task`);
  } catch {
    return []; // It has ended, or there is no /proc.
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
    return []; // The thread has ended meanwhile.
  }
}
