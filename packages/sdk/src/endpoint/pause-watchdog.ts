/**
 * Ends a pause of the main thread that the main thread cannot end itself. If an inspector session of another thread is connected, as
 * with some error trackers and profilers, Node ignores a resume from the paused thread, and waits for one from another thread. Node
 * does not reveal whether such a session exists.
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

/** Indexes of the shared array. The counter is odd from the main thread's own resume until that thread runs again. */
const [COUNTER, IS_STARTED, HAS_RESUMED] = [0, 1, 2];
/** A blocked pause lasts one to two of these intervals, plus the time to enable the debugger, ms. */
const POLL_MS = 100;
const START_TIMEOUT_MS = 2_000;

/** Text, so that a bundler leaves it unchanged. */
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

  /** Blocks until the thread has started, because a pause is not safe before. */
  constructor({ Worker }: WorkerThreads) {
    // Without the flags and the environment of the process, the thread preloads none of the user's modules.
    this.#worker = new Worker(SOURCE, { eval: true, execArgv: [], env: {}, workerData: this.#shared });
    this.#worker.on("error", () => Atomics.store(this.#shared, IS_STARTED, 0));
    this.#worker.unref();
    Atomics.wait(this.#shared, IS_STARTED, 0, START_TIMEOUT_MS);
  }

  /** False after a blocked pause, because each further pause would block too. */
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
