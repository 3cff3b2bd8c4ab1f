/** Limits how many tokens from one address are verified concurrently. Further requests wait in order of arrival. */

/** The waiting requests form a linked list, so that each operation takes constant time. */
type Waiter = { readonly start: () => void; next?: Waiter };
type Slots = { used: number; first?: Waiter | undefined; last?: Waiter };

export class PerIpSemaphore {
  readonly #slotsMax: number;
  /** An address has an entry only while it uses a slot. */
  readonly #byAddress = new Map<string, Slots>();

  constructor(slotsMax: number) {
    this.#slotsMax = slotsMax;
  }

  async run<Result>(address: string, work: () => Promise<Result>): Promise<Result> {
    const slots = this.#byAddress.get(address) ?? { used: 0 };
    this.#byAddress.set(address, slots);
    if (slots.used < this.#slotsMax) slots.used += 1;
    else await new Promise<void>((start) => enqueue(slots, { start }));
    try {
      return await work();
    } finally {
      // The slot passes directly to the next request, so a new request cannot overtake it.
      const { first } = slots;
      slots.first = first?.next;
      if (first !== undefined) first.start();
      else if ((slots.used -= 1) === 0) this.#byAddress.delete(address);
    }
  }
}

function enqueue(slots: Slots, waiter: Waiter): void {
  if (slots.first === undefined || slots.last === undefined) slots.first = waiter;
  else slots.last.next = waiter;
  slots.last = waiter;
}
