/**
 * The runtime's original `queueMicrotask`. It is captured at load time, because tests may replace the global with a fake, as
 * Jest does.
 */
export const { queueMicrotask } = globalThis;

/**
 * Reports when all code triggered by a delivered notification has run, which is when the microtask queue has drained.
 * Sessions deliver the next notification only then, both live and on replay. This makes the native promise combinators
 * deterministic.
 *
 * One instance serves all sessions of a thread, so the cost is paid once per round rather than once per session.
 */
export interface Turns {
  /** Records that microtasks have been queued, and returns the number of the current round. */
  touch(): number;
  /** Returns true if all microtasks that were queued in `round` have run. */
  isOver(round: number): boolean;
  /** Calls `callback` once all currently queued microtasks have run. Callbacks run in order. */
  whenQuiet(callback: () => void): void;
}

/** @param defer Calls a function after the microtask queue has drained. `defer` itself is called from a microtask. */
export function trackMicrotaskDrain(defer: (callback: () => void) => void): Turns {
  let open = 1;
  let over = 0;
  let lastTouched = 0;
  let isScheduled = false;
  let waiting: Array<() => void> | undefined;
  let closing: Array<() => void> | undefined;
  // A reaction takes the same place in the queue as a `queueMicrotask` callback, for which Node also creates an AsyncResource.
  // An async function returns a native promise, even if a library has replaced the global `Promise`.
  const resolved = (async (): Promise<void> => {})();

  function schedule(): void {
    if (isScheduled) return;
    isScheduled = true;
    void resolved.then(close);
  }

  // Microtasks queued between here and `finish` belong to the next round, because they may not have run by then.
  function close(): void {
    open += 1;
    closing = waiting;
    waiting = undefined;
    defer(finish);
  }

  function finish(): void {
    over = open - 1;
    isScheduled = false;
    if (lastTouched === open || waiting !== undefined) schedule();
    const callbacks = closing;
    closing = undefined;
    if (callbacks !== undefined) for (let index = 0; index < callbacks.length; index++) callbacks[index]?.();
  }

  return {
    touch(): number {
      lastTouched = open;
      schedule();
      return open;
    },
    isOver: (round) => round <= over,
    whenQuiet(callback): void {
      lastTouched = open;
      if (waiting === undefined) waiting = [callback];
      else waiting.push(callback);
      schedule();
    },
  };
}

export function isCloudflareWorker(): boolean {
  return (globalThis as RuntimeGlobals).navigator?.userAgent === "Cloudflare-Workers";
}

/** Returns the cheapest way to wait for an empty microtask queue in this runtime. */
export function pickDeferFunction(): (callback: () => void) => void {
  const { process, Bun, Deno, setImmediate } = globalThis as RuntimeGlobals;
  // Node runs its nextTick queue each time the microtask queue drains. Other runtimes interleave the two differently.
  const isNode = Bun === undefined && Deno === undefined && !isCloudflareWorker();
  const nextTick = isNode ? process?.nextTick : undefined;
  if (process !== undefined && nextTick !== undefined) return (callback) => nextTick.call(process, callback);
  if (setImmediate !== undefined) return (callback) => setImmediate(callback);
  if (typeof MessageChannel === "undefined") return (callback) => void setTimeout(callback, 0);
  // Cloudflare's runtime delivers the message before the queue has drained. Stored journals depend on that timing, so it must
  // not change. `checkWorkersCompatibility` keeps definitions from `holdfast/v1` from using it.
  return deferByMessage();
}

/** Returns a function whose promises resolve in order, each in its own event-loop iteration. I/O is processed between them. */
export function createTickWaiter(): () => Promise<void> {
  const { setImmediate = (callback): void => void setTimeout(callback, 0) } = globalThis as RuntimeGlobals;
  let last = Promise.resolve();
  return () => (last = last.then(() => new Promise((resolve) => setImmediate(resolve))));
}

interface RuntimeGlobals {
  readonly process?: { readonly nextTick?: (callback: () => void) => void };
  readonly Bun?: unknown;
  readonly Deno?: unknown;
  readonly navigator?: { readonly userAgent?: string };
  readonly setImmediate?: (callback: () => void) => void;
}

function deferByMessage(): (callback: () => void) => void {
  const queue: Array<() => void> = [];
  return (callback) => {
    // Use a new channel for each round, because an open port keeps some runtimes from exiting.
    const { port1, port2 } = new MessageChannel();
    queue.push(callback);
    port1.onmessage = () => {
      port1.close();
      queue.shift()?.();
    };
    port2.postMessage(undefined);
  };
}
