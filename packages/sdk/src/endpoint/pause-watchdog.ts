/**
 * Resumes the main thread from a debugger pause when it cannot resume itself. If another thread has an inspector session
 * connected, as some error trackers and profilers do, Node ignores a resume from the paused thread and waits for one from
 * another thread. Node does not reveal whether such a session exists.
 */

export interface WorkerThreads {
  readonly isMainThread: boolean;
  readonly Worker: new (source: string, options: object) => Worker;
}

interface Worker {
  on(event: "error", listener: () => void): void;
  unref(): void;
  terminate(): unknown;
}

/** Indexes into the shared array. The counter is odd from the time the main thread requests a resume until it runs again. */
const [COUNTER, IS_STARTED, HAS_RESUMED] = [0, 1, 2];
/** The polling interval in milliseconds. A blocked pause lasts one to two intervals, plus the time to enable the debugger. */
const POLL_MS = 100;
const START_TIMEOUT_MS = 2_000;

/** The worker's source. It is a string so that bundlers leave it unchanged. */
const SOURCE = `
const { workerData: shared } = process.getBuiltinModule("node:worker_threads");
const { Session } = process.getBuiltinModule("node:inspector");
let previous = 0;
function poll() {
  const counter = Atomics.load(shared, ${COUNTER});
  const isBlocked = counter % 2 === 1 && counter === previous;
  previous = counter;
  if (!isBlocked) return setTimeout(poll, ${POLL_MS});
  const session = new Session();
  const keepAlive = setInterval(() => {}, 1000);
  session.connectToMainThread();
  session.once("Debugger.paused", () => {
    Atomics.store(shared, ${HAS_RESUMED}, 1);
    session.post("Debugger.resume");
  });
  session.post("Debugger.enable", () => {
    session.disconnect();
    clearInterval(keepAlive);
    setTimeout(poll, ${POLL_MS});
  });
}
poll();
Atomics.store(shared, ${IS_STARTED}, 1);
Atomics.notify(shared, ${IS_STARTED});
`;

export class PauseWatchdog {
  readonly #shared = new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT));
  readonly #worker: Worker;

  /** Blocks until the worker thread has started, because it is not safe to pause before then. */
  constructor({ Worker }: WorkerThreads) {
    // Omit the flags and the environment of the process, so that the thread does not preload any user modules.
    this.#worker = new Worker(SOURCE, { eval: true, execArgv: [], env: {}, workerData: this.#shared });
    this.#worker.on("error", () => Atomics.store(this.#shared, IS_STARTED, 0));
    this.#worker.unref();
    Atomics.wait(this.#shared, IS_STARTED, 0, START_TIMEOUT_MS);
  }

  /**
   * True if it is safe to pause. Becomes false once the watchdog has had to resume a blocked pause, because every later
   * pause would also block.
   */
  get allowsPause(): boolean {
    return Atomics.load(this.#shared, IS_STARTED) === 1 && Atomics.load(this.#shared, HAS_RESUMED) === 0;
  }

  /** Call at the end of the pause listener. */
  arm(): void {
    Atomics.or(this.#shared, COUNTER, 1);
  }

  /** Call when the thread runs again. */
  disarm(): void {
    Atomics.store(this.#shared, COUNTER, (Atomics.load(this.#shared, COUNTER) | 1) + 1);
  }

  stop(): void {
    void this.#worker.terminate();
  }
}
