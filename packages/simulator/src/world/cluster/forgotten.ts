/**
 * A log's system that has forgotten entries it had acknowledged, as after a failover to a copy that lacked them. Nothing is promised any more,
 * except that nobody who knew them goes on as if nothing had been.
 */

import type { EntryMemory } from "@holdfast/server/internals";

export class Forgotten {
  readonly #memory: EntryMemory;
  readonly #before: ReadonlyMap<number, Uint8Array>;
  readonly #lastBefore: number;
  /** How far each process and each directory had read. */
  readonly #known: ReadonlyMap<object, number>;
  /** Up to here the log is as it was. */
  #same: number;
  #hasBranched = false;

  constructor(memory: EntryMemory, count: number, known: ReadonlyMap<object, number>) {
    this.#memory = memory;
    this.#before = new Map(memory.entries);
    this.#lastBefore = memory.last;
    this.#known = known;
    for (let left = count; left > 0 && memory.entries.size > 0; left--) {
      const { last } = memory;
      memory.usedBytes -= memory.entries.get(last)?.length ?? 0;
      memory.entries.delete(last);
    }
    this.#same = memory.last;
  }

  /** Call it after each change: a leader may store the very same entries once more, and then nothing is lost. */
  look(): void {
    while (!this.#hasBranched && this.#same < Math.min(this.#memory.last, this.#lastBefore)) {
      const next = this.#same + 1;
      const before = this.#before.get(next) as Uint8Array;
      if (Buffer.compare(before, this.#memory.entries.get(next) as Uint8Array) === 0) this.#same = next;
      else this.#hasBranched = true;
    }
  }

  /** The newest position that a process or its directory knew, if that is gone. */
  missedBy(process: object, directory: object): number | undefined {
    const own = this.#known.get(process);
    const position = Math.max(own ?? 0, this.#known.get(directory) ?? 0);
    // A directory that the log is trimmed beyond is replaced, whatever it has.
    const isReplaced = own === undefined && position + 1 < this.#memory.first;
    return position > this.#same && !isReplaced ? position : undefined;
  }
}
