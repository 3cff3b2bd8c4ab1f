type Box<Value> = { value: Value | undefined };

/**
 * A long-lived map with high entry churn, such as the attempts of a connection.
 *
 * When V8's `Map` rehashes into a new table, the old table keeps its entries and points to the new one, to support live
 * iterators. Once such a table is in the old generation, the values in it and in all later tables survive every
 * young-generation collection, long after they were deleted. In practice this retained thousands of finished attempts and
 * caused pauses of 20 ms. This map therefore stores each value in a box, which is emptied on deletion.
 */
export class HighChurnMap<Key, Value extends object> {
  readonly #boxes = new Map<Key, Box<Value>>();

  get size(): number {
    return this.#boxes.size;
  }

  get(key: Key): Value | undefined {
    return this.#boxes.get(key)?.value;
  }

  has(key: Key): boolean {
    return this.#boxes.has(key);
  }

  set(key: Key, value: Value): void {
    const box = this.#boxes.get(key);
    if (box === undefined) this.#boxes.set(key, { value });
    else box.value = value;
  }

  /** Returns whether there was such an entry. */
  delete(key: Key): boolean {
    const box = this.#boxes.get(key);
    if (box === undefined) return false;
    box.value = undefined;
    return this.#boxes.delete(key);
  }

  clear(): void {
    for (const box of this.#boxes.values()) box.value = undefined;
    this.#boxes.clear();
  }

  /** Yields the values in insertion order. Entries may be deleted during the iteration. */
  *values(): IterableIterator<Value> {
    for (const { value } of this.#boxes.values()) if (value !== undefined) yield value;
  }
}
