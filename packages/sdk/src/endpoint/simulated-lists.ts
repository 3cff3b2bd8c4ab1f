/** The lists of a key during a look-ahead: the stored items, and the changes that the handler makes to them. */
import { encodeListRange, type ListTail, type ReadListCommand } from "@holdfast/protocol";

/** `items` are the newest items. The first `omitted` items were not sent with the replay check. */
type SimulatedList = { readonly omitted: number; readonly items: Uint8Array[] };

export class SimulatedLists {
  readonly #lists = new Map<string, SimulatedList>();

  constructor(stored: readonly ListTail[]) {
    for (const { name, length, items } of stored)
      this.#lists.set(name, { omitted: length - items.length, items: [...items] });
  }

  append(name: string, items: readonly Uint8Array[]): void {
    const list = this.#lists.get(name) ?? { omitted: 0, items: [] };
    this.#lists.set(name, list);
    for (const item of items) list.items.push(item);
  }

  /** Removes all lists if no name is given. */
  clear(name?: string): void {
    if (name === undefined) this.#lists.clear();
    else this.#lists.delete(name);
  }

  /** Returns the encoded range, or undefined if it includes an omitted item. */
  read(command: ReadListCommand): Uint8Array | undefined {
    const { omitted = 0, items: known = [] } = this.#lists.get(command.key) ?? {};
    const length = omitted + known.length;
    const from = command.isFromEnd ? Math.max(0, length - command.from) : Math.min(command.from, length);
    const to = Math.min(from + command.limit, length);
    if (from < to && from < omitted) return undefined;
    const items = from < to ? known.slice(from - omitted, to - omitted) : [];
    return encodeListRange({ list: 0, length, from, to, cachedTo: 0, cachedHash: 0, items, hash: 0 });
  }
}
