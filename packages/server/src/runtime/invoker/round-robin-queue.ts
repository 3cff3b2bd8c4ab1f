/** A queue whose items belong to groups. The groups are served in rotation, and the items of a group in order. */

type Group<Item> = {
  readonly key: unknown;
  /** The oldest items, in reverse order, because `shift` takes linear time on a long array. */
  front: Item[];
  back: Item[];
  next: Group<Item> | undefined;
};

export class RoundRobinQueue<Item> {
  /** The groups that have items. */
  readonly #groups = new Map<unknown, Group<Item>>();
  /** The same groups as a list, least recently served first. Reordering the `Map` instead would reallocate it constantly. */
  #first: Group<Item> | undefined;
  #last: Group<Item> | undefined;

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  /** The group of the item that `shift` returns next. */
  get nextKey(): unknown {
    return this.#first?.key;
  }

  push(item: Item, key: unknown): void {
    const known = this.#groups.get(key);
    if (known !== undefined) {
      known.back.push(item);
      return;
    }
    const group: Group<Item> = { key, front: [], back: [item], next: undefined };
    this.#groups.set(key, group);
    this.#append(group);
  }

  shift(): Item {
    const group = this.#first;
    if (group === undefined) throw new Error("The rotation is empty");
    if (group.front.length === 0) {
      group.front = group.back.toReversed();
      group.back = [];
    }
    const item = group.front.pop() as Item;
    this.#first = group.next;
    group.next = undefined;
    if (this.#first === undefined) this.#last = undefined;
    if (group.front.length + group.back.length > 0) this.#append(group);
    else this.#groups.delete(group.key);
    return item;
  }

  #append(group: Group<Item>): void {
    if (this.#last === undefined) this.#first = group;
    else this.#last.next = group;
    this.#last = group;
  }
}
