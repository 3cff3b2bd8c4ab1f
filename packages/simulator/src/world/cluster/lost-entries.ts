/**
 * Simulates a log system that has lost acknowledged entries, as after a failover to a stale replica. The only remaining
 * guarantee is that every server that had read the lost entries detects the loss and stops.
 */

import type { EntryMemory } from "../../../../storage/src/testing/memory-entry-store.ts";

export class LostEntries {
  readonly #memory: EntryMemory;
  readonly #before: ReadonlyMap<number, Uint8Array>;
  readonly #lastBefore: number;
  /** The position up to which each process and each data directory had read. */
  readonly #known: ReadonlyMap<object, number>;
  /** The position up to which the log is unchanged. */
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

  /**
   * Returns true if a data directory at this position needs a shared checkpoint, and the loss has invalidated all of them.
   * Having no checkpoint at all does not count, because then the log was trimmed too far.
   */
  preventsStartFrom(appliedPosition: number): boolean {
    const trimmed = this.#memory.first - 1;
    const positions = Array.from(this.#memory.files.keys(), (name) => Number(name.split("-")[1]));
    const covering = positions.filter((position) => position >= trimmed);
    const isLost = (position: number): boolean => position > this.#same && position <= this.#lastBefore;
    return appliedPosition < trimmed && covering.length > 0 && covering.every(isLost);
  }

  /**
   * Updates the position up to which the log is unchanged. Call this after each change to the log, because a leader might
   * store identical entries again, in which case nothing is lost.
   */
  poll(): void {
    while (!this.#hasBranched && this.#same < Math.min(this.#memory.last, this.#lastBefore)) {
      const next = this.#same + 1;
      const before = this.#before.get(next) as Uint8Array;
      if (Buffer.compare(before, this.#memory.entries.get(next) as Uint8Array) === 0) this.#same = next;
      else this.#hasBranched = true;
    }
  }

  /**
   * Returns the highest log position that the process read or its data directory recorded, if the log has since lost that
   * entry.
   */
  missedBy(process: object, directory: object): number | undefined {
    const own = this.#known.get(process);
    const position = Math.max(own ?? 0, this.#known.get(directory) ?? 0);
    // If the log has been trimmed past a directory's position, the directory is replaced regardless of its contents.
    const isReplaced = own === undefined && position + 1 < this.#memory.first;
    return position > this.#same && !isReplaced ? position : undefined;
  }
}
