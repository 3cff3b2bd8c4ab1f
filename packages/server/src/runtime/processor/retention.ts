/**
 * Removes completed invocations when their retention ends, and removes the oldest ones when they exceed the disk budget.
 * For the budget, old successes are removed before failures, which an operator may still restart.
 * Like every state change, removal goes through the log. It runs in small steps, so that it does not delay other records.
 *
 * An outbox can hold a duplicate of an invocation for longer than the invocation's retention. With an outbox, an invocation
 * that has an idempotency key or is a workflow run is therefore kept until every row that was inserted during its retention
 * has been checked.
 */

import type { Invocation, ApplyOutcome } from "@holdfast/engine";
import { sortCursor, type CheckpointStore, type InvocationCursor } from "@holdfast/storage";

import type { Clock } from "../../base/index.ts";
import type { DiskBudget } from "./disk-budget.ts";

/** A step ends after this many bytes, because the state machine may have to read the whole of each row. */
const STEP_BYTES = 4 * 1024 * 1024;
/** The estimated size of an invocation without its journal. */
const ROW_BYTES = 500;
/** The maximum expected delay between selecting invocations and timestamping the record that expires them. */
const PROPOSAL_MS = 1_000;
/** A younger success is not preferred for removal, because its caller may still fetch the result or repeat the request. */
const SUCCESS_AGE_MS_MIN = 3_600_000;
/** The maximum size of `#lateCompletions`. If more invocations complete between two sweeps, the scan starts over. */
const LATE_COMPLETIONS_MAX = 100_000;

export type RetentionDeps = {
  readonly clock: Clock;
  readonly store: CheckpointStore;
  readonly budget: Pick<DiskBudget, "invocationBytesMax" | "scanIfDue" | "close">;
  /** The maximum number of invocations that one step reads, and that one record removes. */
  readonly stepRows: number;
  /** The delay between sweeps. The steps of one sweep are only one tick apart. */
  readonly intervalMs: number;
  /** If true, keys expire only up to the time passed to `releaseKeys`. */
  readonly holdsKeys: boolean;
  /** Returns a row or its outline. */
  readonly invocation: (id: string) => Readonly<Invocation> | undefined;
  readonly expire: (ids: readonly string[], budget: boolean) => Promise<ApplyOutcome>;
  readonly checkpoint: () => Promise<void>;
  /** Runs at the end of each sweep, for data whose retention depends on the remaining invocations. */
  readonly afterSweep?: () => Promise<void>;
};

type Candidate = { readonly id: string; readonly columns: { readonly size: number } };

export class RetentionSweeper {
  readonly #deps: RetentionDeps;
  #stopWaiting: (() => void) | undefined;
  #closed = false;
  /** Keys whose retention ended by this time may be removed. */
  #releasedUntil: number;
  /**
   * The position at which the sweep of invocations that expire after `#releasedUntil` resumes. This ensures that the sweep
   * reads each invocation with an unreleased key only once.
   */
  #heldAfter: InvocationCursor | undefined;
  /**
   * The position at which the scan for the budget resumes. The invocations before it have nothing more to free until their
   * retention ends, except those that completed late. A new process starts at the beginning.
   */
  #budgetAfter: InvocationCursor | undefined;
  /** The position of the scan for old successes. The main scan finds those that complete after this scan has passed them. */
  #successesAfter: InvocationCursor | undefined;
  /** The scan includes only invocations that were created by this time. */
  #horizon = -Infinity;
  /** The invocations that completed after the scan may have passed their position. */
  readonly #lateCompletions: Array<Candidate & { readonly createdAt: number }> = [];
  /** The late completions that the scan had in fact passed. They are expired before the scan resumes. */
  #passed: Candidate[] = [];
  /** False if the scan has reached its end and nothing has completed since. */
  #hasCandidates = true;

  constructor(deps: RetentionDeps) {
    this.#deps = deps;
    this.#releasedUntil = deps.holdsKeys ? 0 : Infinity;
  }

  releaseKeys(until: number): void {
    this.#releasedUntil = Math.max(this.#releasedUntil, until);
  }

  /** Call this while the record that completes the invocation is applied. */
  recordCompletion({ id, createdAt, journalBytes }: Readonly<Invocation>): void {
    this.#hasCandidates = true;
    if (createdAt <= this.#horizon && this.#lateCompletions.length < LATE_COMPLETIONS_MAX)
      this.#lateCompletions.push({ id, createdAt, columns: { size: ROW_BYTES + journalBytes } });
  }

  start(): void {
    this.#wait();
  }

  close(): void {
    this.#closed = true;
    this.#deps.budget.close();
    this.#stopWaiting?.();
  }

  #wait(): void {
    if (this.#closed) return;
    this.#stopWaiting = this.#deps.clock.after(this.#deps.intervalMs, () => {
      // A proposal may be rejected because of overload or a full disk. The next sweep retries it.
      this.sweep().then(
        () => this.#wait(),
        () => this.#wait(),
      );
    });
  }

  /** Removes everything that may be removed now. */
  async sweep(): Promise<void> {
    // A scan can take minutes, so the sweep uses the result of the previous one.
    void this.#deps.budget.scanIfDue();
    await this.#byTime();
    await this.#byBudget();
    if (!this.#closed) await this.#deps.afterSweep?.();
  }

  async #byTime(): Promise<void> {
    const { clock, holdsKeys } = this.#deps;
    await this.#expireUntil(Math.min(clock.now(), this.#releasedUntil), undefined);
    if (holdsKeys) this.#heldAfter = await this.#expireUntil(clock.now(), this.#heldAfter);
  }

  /** Expires invocations whose retention ended by `time`. Returns the position of the last one found. */
  async #expireUntil(
    time: number,
    from: InvocationCursor | undefined,
  ): Promise<InvocationCursor | undefined> {
    const { store, checkpoint } = this.#deps;
    let removed = 0;
    let after = from;
    while (!this.#closed) {
      const found = store.findInvocations({
        status: ["completed"],
        expiredAt: time,
        order: "expiry",
        limit: this.#deps.stepRows,
        ...(after === undefined ? {} : { after }),
      });
      const due = takeBytes(found, STEP_BYTES);
      const last = due.at(-1);
      if (last === undefined) break;
      // Continue after the last row found. The store reflects removals only after a checkpoint, and one checkpoint per step
      // would cost more than the steps themselves.
      after = sortCursor("expiry", last.id, last.columns);
      removed += await this.#expire(due, false);
    }
    if (removed > 0) await checkpoint();
    return after;
  }

  async #byBudget(): Promise<void> {
    const { store, budget, checkpoint, clock } = this.#deps;
    const excess = (): number => (this.#closed ? 0 : store.completedBytes() - budget.invocationBytesMax());
    if (!this.#hasCandidates || excess() <= 0) return;
    if (this.#lateCompletions.length + this.#passed.length >= LATE_COMPLETIONS_MAX) {
      this.#budgetAfter = undefined;
      this.#passed = [];
    }
    const scannedUntil = this.#budgetAfter?.createdAt ?? -Infinity;
    for (const late of this.#lateCompletions.splice(0))
      if (late.createdAt <= scannedUntil) this.#passed.push(late);
    this.#horizon = clock.now();
    this.#hasCandidates = false;
    let isExhausted = false;
    try {
      // After this checkpoint, each completed invocation up to the horizon is in the store or in `#lateCompletions`.
      await checkpoint();
      while (!isExhausted && excess() > 0) {
        if (!(await this.#freeSuccesses(excess()))) isExhausted = await this.#free(excess());
        // Find out how much was freed. The estimate can be too high, because results that are still needed are kept.
        if (!this.#closed) await checkpoint();
      }
    } finally {
      if (!isExhausted) this.#hasCandidates = true;
    }
  }

  /** Expires old successes with a total size of up to `bytes`. Returns false if none of them could be freed. */
  async #freeSuccesses(bytes: number): Promise<boolean> {
    const { store, stepRows } = this.#deps;
    const recentFrom = this.#horizon - SUCCESS_AGE_MS_MIN;
    let left = bytes;
    while (left > 0 && !this.#closed) {
      const after = this.#successesAfter;
      const found = store.findInvocations({
        status: ["completed"],
        result: "success",
        order: "oldest",
        createdBefore: recentFrom,
        limit: stepRows,
        ...(after === undefined ? {} : { after }),
      });
      const hits = takeBytes(found, Math.min(left, STEP_BYTES));
      const last = hits.at(-1);
      if (last === undefined) break;
      const shrinkable = hits.filter(
        ({ id, columns: { completedAt = 0 } }) => completedAt < recentFrom && this.#canShrink(id),
      );
      await this.#expire(shrinkable, true);
      this.#successesAfter = sortCursor("oldest", last.id, last.columns);
      for (const { columns } of shrinkable) left -= columns.size;
    }
    return left < bytes;
  }

  /** Expires the oldest candidates with a total size of `bytes`. Returns true if it runs out of candidates first. */
  async #free(bytes: number): Promise<boolean> {
    const { store, stepRows } = this.#deps;
    for (let left = bytes; left > 0 && !this.#closed;) {
      const after = this.#budgetAfter;
      const stepBytes = Math.min(left, STEP_BYTES);
      const late = takeBytes(this.#passed.slice(0, stepRows), stepBytes);
      const found =
        late.length > 0
          ? []
          : store.findInvocations({
              status: ["completed"],
              order: "oldest",
              createdBefore: this.#horizon + 1,
              limit: stepRows,
              ...(after === undefined ? {} : { after }),
            });
      const hits = takeBytes(found, stepBytes);
      const chosen = [...late, ...hits];
      if (chosen.length === 0) return true;
      const shrinkable = chosen.filter(({ id }) => this.#canShrink(id));
      await this.#expire(shrinkable, true);
      this.#passed.splice(0, late.length);
      const last = hits.at(-1);
      if (last !== undefined) this.#budgetAfter = sortCursor("oldest", last.id, last.columns);
      for (const { columns } of shrinkable) left -= columns.size;
    }
    return false;
  }

  /** Returns false if the invocation is gone, or if only the result that its key needs is left. */
  #canShrink(id: string): boolean {
    const row = this.#deps.invocation(id);
    return row !== undefined && (row.journalLength > 0 || !hasKey(row));
  }

  /** Returns the number of invocations whose row or journal was removed. Rejects if the record is not accepted. */
  async #expire(hits: readonly Candidate[], budget: boolean): Promise<number> {
    const ids = hits.map(({ id }) => id).filter((id) => !this.#isHeld(id));
    if (ids.length === 0) {
      await new Promise<void>((resolve) => this.#deps.clock.soon(resolve));
      return 0;
    }
    const outcome = await this.#deps.expire(ids, budget);
    if (!outcome.ok) throw new Error(outcome.message);
    return outcome.detail?.removed ?? 0;
  }

  /** Returns true if an `expire` record could remove a key that has not been released yet. */
  #isHeld(id: string): boolean {
    const { holdsKeys, invocation, clock } = this.#deps;
    const row = holdsKeys ? invocation(id) : undefined;
    if (row === undefined || !hasKey(row)) return false;
    return row.keptUntil > this.#releasedUntil && row.keptUntil <= clock.now() + PROPOSAL_MS;
  }
}

function hasKey(row: Readonly<Invocation>): boolean {
  return row.idempotencyKey !== undefined || row.target.kind === "run";
}

/** Returns the shortest prefix of `hits` whose total size reaches `bytes`, or all of them if they are smaller. */
function takeBytes<Hit extends Candidate>(hits: readonly Hit[], bytes: number): readonly Hit[] {
  let sum = 0;
  const enough = hits.findIndex(({ columns }) => {
    sum += columns.size;
    return sum >= bytes;
  });
  return enough < 0 ? hits : hits.slice(0, enough + 1);
}
