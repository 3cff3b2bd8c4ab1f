/**
 * Spreads work over event-loop ticks. Each item belongs to a group. The groups are served in rotation and the items of a group
 * in order, so a burst in one group does not delay the others.
 */

/** `front` holds the oldest items in reverse order, because `shift` takes linear time on a long array. */
type Group<Item> = { front: Item[]; back: Item[] };

export class TickQueue<Item> {
  readonly #budget: number;
  readonly #serve: (item: Item) => number;
  readonly #requestTurn: () => void;
  /** The groups that have items, least recently served first. */
  readonly #groups = new Map<unknown, Group<Item>>();

  /**
   * @param serve Does a bounded amount of work, and returns its cost in the unit of `budget`.
   * @param requestTurn Requests a call to `run` at the end of a tick.
   */
  constructor(budget: number, serve: (item: Item) => number, requestTurn: () => void) {
    this.#budget = budget;
    this.#serve = serve;
    this.#requestTurn = requestTurn;
  }

  get isEmpty(): boolean {
    return this.#groups.size === 0;
  }

  add(item: Item, key: unknown): void {
    const group = this.#groups.get(key);
    if (group === undefined) this.#groups.set(key, { front: [], back: [item] });
    else group.back.push(item);
    this.#requestTurn();
  }

  /** Serves items until the budget is spent or `isLate` returns true. Serves at least one item. */
  run(isLate?: () => boolean): void {
    let cost = 0;
    // The iteration also visits the groups that are inserted again.
    for (const [key, group] of this.#groups) {
      if (cost >= this.#budget || (cost > 0 && isLate?.() === true)) return this.#requestTurn();
      if (group.front.length === 0) {
        group.front = group.back.toReversed();
        group.back = [];
      }
      const item = group.front.pop() as Item;
      this.#groups.delete(key);
      if (group.front.length + group.back.length > 0) this.#groups.set(key, group);
      cost += Math.max(1, this.#serve(item));
    }
  }
}
