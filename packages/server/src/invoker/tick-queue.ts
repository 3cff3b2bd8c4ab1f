/** Spreads work over event-loop ticks. Items are served in order, so an item that is added again waits for all others. */
export class TickQueue<Item> {
  readonly #budget: number;
  readonly #serve: (item: Item) => number;
  readonly #requestTurn: () => void;
  #items: Item[] = [];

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
    return this.#items.length === 0;
  }

  get items(): readonly Item[] {
    return this.#items;
  }

  add(item: Item): void {
    this.#items.push(item);
    this.#requestTurn();
  }

  /** Serves items until the budget is spent. Items that are added in the meantime wait for the next call. */
  run(): void {
    if (this.isEmpty) return;
    const items = this.#items;
    this.#items = [];
    let served = 0;
    for (let cost = 0; cost < this.#budget && served < items.length; served++)
      cost += this.#serve(items[served] as Item);
    if (served === items.length) return;
    this.#items = items.slice(served).concat(this.#items);
    this.#requestTurn();
  }
}
