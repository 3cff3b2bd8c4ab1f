/** So many of those who have waited go to a deployment at a time. Servers let 128 or more connections wait to be accepted. */
export const PLACES = 100;
/** A request whose answer has not begun by then gives its place to the next one, ms. So slow ones hold nobody up for long. */
export const PLACE_MS = 250;

interface Waiter {
  readonly arrived: number;
  readonly admit: () => void;
}

/**
 * Lets visitors who have waited go on a few at a time, in the order in which they came. All at once, they would open more connections
 * than the system keeps for an instance. It drops the others without a word, and those hang for many seconds or break off.
 */
export class Turnstile {
  /** By deployment. A line exists while one of its places is taken. */
  readonly #lines = new Map<string, { taken: number; readonly waiting: Waiter[] }>();

  /**
   * Resolves with the function that gives the place back. Calling that again changes nothing.
   *
   * Held requests wake up in no particular order, so the line is sorted by `arrived`. Otherwise the oldest request could wait for the
   * whole backlog in addition to the whole hold.
   */
  async enter(deployment: string, arrived: number): Promise<() => void> {
    const line = this.#lines.get(deployment) ?? { taken: 0, waiting: [] };
    this.#lines.set(deployment, line);
    if (line.taken < PLACES) line.taken += 1;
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
    const timer = setTimeout(leave, PLACE_MS);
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
