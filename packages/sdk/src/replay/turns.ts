/** Finds the moments at which the microtask queue has been empty. */

/** The runtime's own, also in a test that has replaced the global by a fake one, as Jest does. */
export const { queueMicrotask } = globalThis;

/**
 * Tells when all code that a delivered notification has started has run: when the microtask queue has been empty since. Sessions
 * deliver the next notification only then, live and on replay. That makes the native promise combinators deterministic.
 *
 * One object serves all sessions of a thread, so the cost arises once per round and not once per session.
 */
export interface Turns {
  /** Notes that microtasks have been queued, and returns the number of the present round. */
  touch(): number;
  /** True if all microtasks that were queued in `round` have run. */
  isOver(round: number): boolean;
  /** Calls back when all microtasks that are queued now have run. Callbacks keep their order. */
  whenQuiet(callback: () => void): void;
}

/**
 * @param defer Calls a function after the microtask queue has been empty. It is called from a microtask itself.
 */
export function createTurns(defer: (callback: () => void) => void): Turns {
  let open = 1;
  let over = 0;
  let lastTouched = 0;
  let isScheduled = false;
  let waiting: Array<() => void> = [];
  let closing: Array<() => void> = [];

  function schedule(): void {
    if (isScheduled) return;
    isScheduled = true;
    queueMicrotask(close);
  }

  // Microtasks that are queued between here and `finish` belong to the next round: they may not have run by then.
  function close(): void {
    open += 1;
    closing = waiting;
    waiting = [];
    defer(finish);
  }

  function finish(): void {
    over = open - 1;
    isScheduled = false;
    if (lastTouched === open || waiting.length > 0) schedule();
    const callbacks = closing;
    closing = [];
    for (const callback of callbacks) callback();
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
      waiting.push(callback);
      schedule();
    },
  };
}

/** The cheapest way to wait for an empty microtask queue in this runtime. */
export function systemDefer(): (callback: () => void) => void {
  const { process, Bun, Deno, navigator, setImmediate } = globalThis as RuntimeGlobals;
  // Node runs its nextTick queue each time that the microtask queue is empty. Other runtimes interleave the two differently.
  const isNode = Bun === undefined && Deno === undefined && navigator?.userAgent !== "Cloudflare-Workers";
  const nextTick = isNode ? process?.nextTick : undefined;
  if (process !== undefined && nextTick !== undefined) return (callback) => nextTick.call(process, callback);
  if (setImmediate !== undefined) return (callback) => setImmediate(callback);
  if (typeof MessageChannel === "undefined") return (callback) => void setTimeout(callback, 0);
  return deferByMessage();
}

/** Returns a function whose promises resolve in order, each in its own iteration of the event loop. I/O is served between them. */
export function createLoopQueue(): () => Promise<void> {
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
    // A new channel for each round, because an open port keeps some runtimes from ending.
    const { port1, port2 } = new MessageChannel();
    queue.push(callback);
    port1.onmessage = () => {
      port1.close();
      queue.shift()?.();
    };
    port2.postMessage(undefined);
  };
}
