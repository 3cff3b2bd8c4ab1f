/** A model of the log. It tracks every batch that was ever appended, and whether the batch must, may or must not be stored. */

import type { LogRecord } from "@holdfast/engine";

import type { EventOf, LoggedBatch } from "./world-event.ts";

export type ShadowBatch = LoggedBatch & {
  readonly life: number;
  /** True if the log acknowledged the batch or a recovery found it. From then on, the batch must not be lost. */
  isDurable: boolean;
};

/** A batch from an earlier incarnation of the engine that a recovery did not find. */
export type LostBatch = {
  readonly hash: string;
  /** The incarnation whose recovery did not find the batch. */
  readonly missedBy: number;
};

export class LogShadow {
  /** The newest batch at each position. */
  readonly #batches = new Map<number, ShadowBatch>();
  readonly #lost = new Map<number, LostBatch[]>();
  /** The incarnations in which the log acknowledged at least one batch. */
  readonly #acknowledging = new Set<number>();
  /** Every position up to this one is durable and has been returned by `takeDurable`. */
  #taken = 0;
  life = 0;
  epoch = 0;
  /** The highest position that was appended in this incarnation or found by its recovery. */
  tail = 0;

  /** Continues with a new log whose first batch follows `position`. */
  replace(position: number): void {
    for (const known of [this.#batches, this.#lost, this.#acknowledging]) known.clear();
    this.#taken = position;
    this.tail = position;
    this.life = 0;
  }

  at(position: number): ShadowBatch | undefined {
    return this.#batches.get(position);
  }

  /** Every position up to this one is durable. */
  get durableTo(): number {
    return this.#taken;
  }

  lostAt(position: number): readonly LostBatch[] {
    return this.#lost.get(position) ?? [];
  }

  /** Returns true if the log has acknowledged a position in this incarnation or a later one. */
  hasAcknowledgedSince(life: number): boolean {
    for (const each of this.#acknowledging) if (each >= life) return true;
    return false;
  }

  append({ life, position, records, hash }: EventOf<"appended">): void {
    this.#batches.set(position, { position, records, hash, life, isDurable: false });
    this.tail = Math.max(this.tail, position);
  }

  markDurable(position: number): void {
    const batch = this.#batches.get(position);
    if (batch === undefined) return;
    batch.isDurable = true;
    this.#acknowledging.add(batch.life);
  }

  /** Marks the batches that a recovery found as durable. Unacknowledged batches that it did not find are marked as lost. */
  recover({ life, epoch, batches, checkpointPosition }: EventOf<"recovered">): void {
    const tail = Math.max(checkpointPosition, batches.at(-1)?.position ?? 0);
    for (const batch of batches) this.#find(batch, life);
    const found = new Set(batches.map(({ position }) => position));
    for (let position = this.#taken + 1; position <= this.tail; position++) {
      const batch = this.#batches.get(position);
      if (batch === undefined || batch.isDurable || found.has(position)) continue;
      if (position <= checkpointPosition) batch.isDurable = true;
      else this.#lose(batch, life);
    }
    this.life = life;
    this.epoch = epoch;
    this.tail = tail;
  }

  /**
   * Records a recovered batch. A batch that an earlier recovery missed is allowed to reappear, provided that no write has
   * been acknowledged since that recovery.
   */
  #find(batch: LoggedBatch, life: number): void {
    const { position, hash } = batch;
    if (position <= this.#taken) return;
    const known = this.#batches.get(position);
    if (known?.hash === hash) {
      known.isDurable = true;
      return;
    }
    if (known !== undefined) this.#lose(known, life);
    this.#batches.set(position, { ...batch, life, isDurable: true });
  }

  #lose({ position, hash }: ShadowBatch, missedBy: number): void {
    this.#batches.delete(position);
    this.#lost.set(position, [...this.lostAt(position), { hash, missedBy }]);
  }

  /** Yields the durable batches that have not been taken yet, in order and without gaps. */
  *takeDurable(): IterableIterator<ShadowBatch> {
    for (;;) {
      const next = this.#batches.get(this.#taken + 1);
      if (next?.isDurable !== true) return;
      this.#taken += 1;
      yield next;
    }
  }
}

export function kindsOf(records: readonly LogRecord[]): string {
  return records.map(({ body }) => body.kind).join(", ");
}
