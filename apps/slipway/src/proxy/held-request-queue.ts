/**
 * The maximum number of held requests that are released to a deployment concurrently. It is below 128, the smallest accept
 * backlog that servers use.
 */
export const HELD_REQUEST_CONCURRENCY = 100;
/**
 * A request releases its slot if its response has not started after this many milliseconds, so slow requests do not block
 * the queue.
 */
export const HELD_REQUEST_SLOT_MS = 250;

interface Waiter {
  readonly arrived: number;
  readonly admit: () => void;
}

/**
 * Releases held requests a few at a time, in arrival order. Releasing them all at once would overflow the instance's accept
 * backlog. The kernel silently drops the excess connections, which then hang for many seconds or fail.
 */
export class HeldRequestQueue {
  /** The queue of each deployment. A queue exists while at least one of its slots is in use. */
  readonly #lines = new Map<string, { taken: number; readonly waiting: Waiter[] }>();

  /**
   * Waits for a slot and resolves with an idempotent function that releases it.
   *
   * Held requests wake up in no particular order, so the queue is sorted by `arrived`. Otherwise, the request that has
   * already been held the longest could end up last in the queue.
   */
  async enter(deployment: string, arrived: number): Promise<() => void> {
    const line = this.#lines.get(deployment) ?? { taken: 0, waiting: [] };
    this.#lines.set(deployment, line);
    if (line.taken < HELD_REQUEST_CONCURRENCY) line.taken += 1;
    else await new Promise<void>((resolve) => insert(line.waiting, { arrived, admit: resolve }));
    let hasLeft = false;
    const leave = (): void => {
      if (hasLeft) return;
      hasLeft = true;
      clearTimeout(timer);
      const next = line.waiting.shift();
      if (next !== undefined) next.admit();
      else if (--line.taken === 0) this.#lines.delete(deployment);
    };
    const timer = setTimeout(leave, HELD_REQUEST_SLOT_MS);
    return leave;
  }
}

function insert(waiting: Waiter[], waiter: Waiter): void {
  let [low, high] = [0, waiting.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((waiting[middle]?.arrived ?? 0) <= waiter.arrived) low = middle + 1;
    else high = middle;
  }
  waiting.splice(low, 0, waiter);
}
