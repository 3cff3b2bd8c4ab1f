/**
 * Spreads work over event-loop ticks. Each item belongs to a group. The groups are served in rotation, so a burst in one group
 * does not delay the others.
 *
 * An item that causes further work for this queue is *paced*. After a paced item, the next one waits until ordinary items of
 * that cost have been served, or until none are left.
 */

type Entry<Item> = { readonly item: Item; next: Entry<Item> | undefined };

type Group<Item> = {
  readonly key: unknown;
  /** The oldest and the newest item. Both are undefined unless the group is in the rotation. */
  first: Entry<Item> | undefined;
  last: Entry<Item> | undefined;
  next: Group<Item> | undefined;
};

/** A queue whose items belong to groups. The groups are served in rotation, and the items of a group in order. */
class RoundRobinQueue<Item> {
  /** The number of items. */
  size = 0;
  /** Empty groups stay, because adding and deleting them would reallocate the `Map` constantly. */
  readonly #groups = new Map<unknown, Group<Item>>();
  /** The groups that have items, least recently served first. */
  #first: Group<Item> | undefined;
  #last: Group<Item> | undefined;

  /** The group of the item that `shift` returns next. */
  get nextKey(): unknown {
    return this.#first?.key;
  }

  push(item: Item, key: unknown): void {
    let group = this.#groups.get(key);
    if (group === undefined) {
      group = { key, first: undefined, last: undefined, next: undefined };
      this.#groups.set(key, group);
    }
    const entry: Entry<Item> = { item, next: undefined };
    if (group.last === undefined) {
      group.first = entry;
      this.#append(group);
    } else group.last.next = entry;
    group.last = entry;
    this.size += 1;
  }

  shift(): Item {
    const group = this.#first;
    if (group?.first === undefined) throw new Error("The rotation is empty");
    const entry = group.first;
    group.first = entry.next;
    // A dead entry in the old generation would otherwise keep all later entries alive until the next full collection.
    entry.next = undefined;
    this.#first = group.next;
    group.next = undefined;
    if (this.#first === undefined) this.#last = undefined;
    if (group.first === undefined) group.last = undefined;
    else this.#append(group);
    this.size -= 1;
    return entry.item;
  }

  #append(group: Group<Item>): void {
    if (this.#last === undefined) this.#first = group;
    else this.#last.next = group;
    this.#last = group;
  }
}

export class FairTickQueue<Item> {
  readonly #budget: number;
  readonly #serve: (item: Item) => number;
  readonly #requestTick: () => void;
  readonly #furtherCostOf: (item: Item) => number;
  /** New items. A paced item moves to `#paced` when its turn comes, because its cost can change while it waits. */
  readonly #items = new RoundRobinQueue<Item>();
  readonly #paced = new RoundRobinQueue<Item>();
  /** Ordinary items take priority until this cost has been served. */
  #owed = 0;

  /**
   * @param serve Does a bounded amount of work, and returns its cost in the unit of `budget`.
   * @param requestTick Requests a call to `run` at the end of a tick.
   * @param furtherCostOf Estimates the cost of the items that serving an item will cause. Returns 0 for an ordinary item.
   */
  constructor(
    budget: number,
    serve: (item: Item) => number,
    requestTick: () => void,
    furtherCostOf: (item: Item) => number = () => 0,
  ) {
    this.#budget = budget;
    this.#serve = serve;
    this.#requestTick = requestTick;
    this.#furtherCostOf = furtherCostOf;
  }

  get isEmpty(): boolean {
    return this.#items.size + this.#paced.size === 0;
  }

  /** The queue never forgets a key, so the number of different keys must be bounded. */
  add(item: Item, key: unknown): void {
    this.#items.push(item, key);
    this.#requestTick();
  }

  /** Serves items until the budget is spent or `isLate` returns true. Serves at least one item. */
  run(isLate?: () => boolean): void {
    for (let cost = 0; !this.isEmpty;) {
      if (cost >= this.#budget || (cost > 0 && isLate?.() === true)) return this.#requestTick();
      const isPacedDue = this.#paced.size > 0 && (this.#owed <= 0 || this.#items.size === 0);
      cost += isPacedDue ? this.#servePaced() : this.#serveOrPace();
    }
  }

  #servePaced(): number {
    const item = this.#paced.shift();
    this.#owed = Math.max(1, this.#furtherCostOf(item));
    return Math.max(1, this.#serve(item));
  }

  #serveOrPace(): number {
    const key = this.#items.nextKey;
    const item = this.#items.shift();
    if (this.#furtherCostOf(item) > 0) {
      this.#paced.push(item, key);
      return 0;
    }
    const cost = Math.max(1, this.#serve(item));
    this.#owed = Math.max(0, this.#owed - cost);
    return cost;
  }
}
