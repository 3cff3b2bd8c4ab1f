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
  let waiting: Array<() => void> = [];
  let closing: Array<() => void> = [];

  function schedule(): void {
    if (isScheduled) return;
    isScheduled = true;
    queueMicrotask(close);
  }

  // Microtasks queued between here and `finish` belong to the next round, because they may not have run by then.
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

/**
 * Returns the cheapest way to wait for an empty microtask queue in this runtime.
 *
 * Cloudflare's runtime delivers the message of a channel in a microtask, before the queue has drained. The order of commands in
 * stored journals depends on that timing, so only invocations with the rules of `holdfast/v1` use a timer instead.
 */
export function pickDeferFunction(isV1 = false): (callback: () => void) => void {
  const { process, Bun, Deno, navigator, setImmediate } = globalThis as RuntimeGlobals;
  const isWorkerd = navigator?.userAgent === "Cloudflare-Workers";
  // Node runs its nextTick queue each time the microtask queue drains. Other runtimes interleave the two differently.
  const isNode = Bun === undefined && Deno === undefined && !isWorkerd;
  const nextTick = isNode ? process?.nextTick : undefined;
  if (process !== undefined && nextTick !== undefined) return (callback) => nextTick.call(process, callback);
  if (setImmediate !== undefined) return (callback) => setImmediate(callback);
  if ((isWorkerd && isV1) || typeof MessageChannel === "undefined")
    return (callback) => void setTimeout(callback, 0);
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
