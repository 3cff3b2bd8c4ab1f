/**
 * Removes completed invocations when their retention ends, and removes the oldest ones when they exceed the disk budget.
 * Like every state change, removal goes through the log. It runs in small steps, so that it does not delay other records.
 *
 * An outbox can hold a duplicate of an invocation for longer than the invocation's retention. With an outbox, an invocation
 * that has an idempotency key or is a workflow run is therefore kept until every row that was inserted during its retention
 * has been checked.
 */

import type { Invocation, Outcome } from "@holdfast/engine";
import { placeOf, type CheckpointStore, type InvocationHit, type InvocationPlace } from "@holdfast/storage";

import type { Clock } from "../base/clock.ts";

/** The maximum number of rows that one record removes. */
const STEP = 200;
/** A step also ends after this many bytes, because the state machine holds all of the step's rows in memory. */
const STEP_BYTES = 32 * 1024 * 1024;
/** The maximum expected delay between selecting invocations and timestamping the record that expires them. */
const PROPOSAL_MS = 1_000;

export type RetentionDeps = {
  readonly clock: Clock;
  readonly store: CheckpointStore;
  /** The disk budget for completed invocations, or 0 for no budget. */
  readonly budgetBytes: number;
  /** The delay between sweeps. The steps of one sweep are only one tick apart. */
  readonly intervalMs: number;
  /** If true, keys expire only up to the time passed to `releaseKeys`. */
  readonly holdsKeys: boolean;
  readonly invocation: (id: string) => Readonly<Invocation> | undefined;
  readonly expire: (ids: readonly string[], budget: boolean) => Promise<Outcome>;
  readonly checkpoint: () => Promise<void>;
};

export class Retention {
  readonly #deps: RetentionDeps;
  #stopWaiting: (() => void) | undefined;
  #closed = false;
  /** Keys whose retention ended by this time may be removed. */
  #releasedUntil: number;
  /**
   * The position at which the sweep of invocations that expire after `#releasedUntil` resumes. This ensures that the sweep
   * reads each invocation with an unreleased key only once.
   */
  #heldAfter: InvocationPlace | undefined;

  constructor(deps: RetentionDeps) {
    this.#deps = deps;
    this.#releasedUntil = deps.holdsKeys ? 0 : Infinity;
  }

  releaseKeys(until: number): void {
    this.#releasedUntil = Math.max(this.#releasedUntil, until);
  }

  start(): void {
    this.#wait();
  }

  close(): void {
    this.#closed = true;
    this.#stopWaiting?.();
  }

  #wait(): void {
    if (this.#closed) return;
    this.#stopWaiting = this.#deps.clock.after(this.#deps.intervalMs, () => {
      // A proposal may be rejected because of overload or a full disk. The next sweep retries it.
      this.#sweep().then(
        () => this.#wait(),
        () => this.#wait(),
      );
    });
  }

  /** Removes everything that may be removed now. */
  async #sweep(): Promise<void> {
    await this.#byTime();
    await this.#byBudget();
  }

  async #byTime(): Promise<void> {
    const { clock, holdsKeys } = this.#deps;
    await this.#expireUntil(Math.min(clock.now(), this.#releasedUntil), undefined);
    if (holdsKeys) this.#heldAfter = await this.#expireUntil(clock.now(), this.#heldAfter);
  }

  /** Expires invocations whose retention ended by `time`. Returns the position of the last one found. */
  async #expireUntil(time: number, from: InvocationPlace | undefined): Promise<InvocationPlace | undefined> {
    const { store, checkpoint } = this.#deps;
    let removed = 0;
    let after = from;
    while (!this.#closed) {
      const found = store.findInvocations({
        status: ["completed"],
        expiredAt: time,
        order: "expiry",
        limit: STEP,
        ...(after === undefined ? {} : { after }),
      });
      const due = worthBytes(found, STEP_BYTES);
      const last = due.at(-1);
      if (last === undefined) break;
      // Continue after the last row found. The store reflects removals only after a checkpoint, and one checkpoint per step
      // would cost more than the steps themselves.
      after = placeOf("expiry", last.id, last.columns);
      removed += await this.#expire(due, false);
    }
    if (removed > 0) await checkpoint();
    return after;
  }

  async #byBudget(): Promise<void> {
    const { store, budgetBytes, checkpoint } = this.#deps;
    let after: InvocationPlace | undefined;
    while (budgetBytes > 0 && !this.#closed) {
      let excess = store.completedBytes() - budgetBytes;
      if (excess <= 0) return;
      while (excess > 0) {
        const oldest = store.findInvocations({
          status: ["completed"],
          order: "oldest",
          limit: STEP,
          ...(after === undefined ? {} : { after }),
        });
        const chosen = worthBytes(oldest, Math.min(excess, STEP_BYTES));
        const last = chosen.at(-1);
        if (last === undefined) return;
        after = placeOf("oldest", last.id, last.columns);
        await this.#expire(chosen, true);
        for (const { columns } of chosen) excess -= columns.size;
      }
      // Take a checkpoint to find out how much was freed. The estimate can be too high, because invocations that are still
      // needed are not removed.
      await checkpoint();
    }
  }

  /** Returns the number of invocations whose row or journal was removed. */
  async #expire(hits: readonly InvocationHit[], budget: boolean): Promise<number> {
    const ids = hits.map(({ id }) => id).filter((id) => !this.#isHeld(id));
    if (ids.length === 0) {
      await new Promise<void>((resolve) => this.#deps.clock.soon(resolve));
      return 0;
    }
    const outcome = await this.#deps.expire(ids, budget);
    return outcome.ok ? (outcome.detail?.removed ?? 0) : 0;
  }

  /** Returns true if an `expire` record could remove a key that has not been released yet. */
  #isHeld(id: string): boolean {
    const { holdsKeys, invocation, clock } = this.#deps;
    const row = holdsKeys ? invocation(id) : undefined;
    if (row === undefined || (row.idempotencyKey === undefined && row.target.kind !== "run")) return false;
    return row.keptUntil > this.#releasedUntil && row.keptUntil <= clock.now() + PROPOSAL_MS;
  }
}

/** Returns the shortest prefix of `hits` whose total size reaches `bytes`, or all of them if they are smaller. */
function worthBytes(hits: readonly InvocationHit[], bytes: number): readonly InvocationHit[] {
  let sum = 0;
  const enough = hits.findIndex(({ columns }) => {
    sum += columns.size;
    return sum >= bytes;
  });
  return enough < 0 ? hits : hits.slice(0, enough + 1);
}
