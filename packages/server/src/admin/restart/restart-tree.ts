/** Plans the restart of an invocation together with its failed callees, and decides whether it fits into one slice. */
import {
  keepsOnlyInput,
  objectKeyOf,
  ROW_COST,
  type Invocation,
  type Tables,
  type Work,
} from "@holdfast/engine";

import type { Choices } from "./choices.ts";
import { DEPTH_MAX } from "./fates.ts";
import { failureOf, newestOf, refuseRemovedRestart, UnsafeRestart } from "./history.ts";
import { BYTES_PER_COST } from "./pausing.ts";
import { restartFromFailure, type How, type Planner, type Restart } from "./restart-records.ts";
import { nameOf } from "./step.ts";

/** The number of journal entries that a slice copies, per unit of `sliceSize`. */
export const ENTRIES_PER_UNIT = 20;

export type RestartTree = {
  readonly root: Restart;
  /** The restarts to apply before the root, innermost first. Empty for a large tree, whose slices plan their own callees. */
  readonly callees: readonly Restart[];
  readonly isLarge: boolean;
  /** The failed callees in other partitions. The plan waits for their old outcomes, so restart them and plan again. */
  readonly remote?: readonly string[];
};

/** The restarts that precede a tree within a large restart. */
export type Preceding = {
  /** The new IDs of the invocations that the current slice restarts, by old ID. */
  readonly newIds: ReadonlyMap<string, string>;
  /** The keys of the objects that those restarts will lock. */
  readonly locks: ReadonlySet<string>;
  /** Returns true for an invocation that the large restart may have created. It is not restarted again if it has failed. */
  readonly isNew: (row: Readonly<Invocation>) => boolean;
};

/** Returns the size of a journal, in entries. A large entry counts as several. */
export function sizeOf({ journalLength, journalBytes }: Readonly<Invocation>): number {
  return journalLength + journalBytes / BYTES_PER_COST;
}

function exceedsSlice({ settings }: Tables, size: number): boolean {
  return size > ENTRIES_PER_UNIT * settings.sliceSize;
}

function withoutCallees(tables: Tables, root: Restart): RestartTree {
  return {
    root,
    callees: [],
    isLarge: !keepsOnlyInput(root.record) && exceedsSlice(tables, sizeOf(root.row)),
  };
}

/** Plans one tree. Without `preceding`, it checks every callee. Otherwise, it stops as soon as the tree is known to be large. */
export class TreePlanner {
  readonly #engine: Planner;
  readonly #choices: Choices;
  readonly #preceding: Preceding | undefined;
  readonly #newIds = new Map<string, string>();
  readonly #locks = new Set<string>();
  readonly #callees: Restart[] = [];
  readonly #remote = new Set<string>();
  #count = 0;
  #size = 0;

  constructor(engine: Planner, choices: Choices, preceding?: Preceding) {
    this.#engine = engine;
    this.#choices = choices;
    this.#preceding = preceding;
  }

  /** `row` must have failed, and must still have its journal. Throws UnsafeRestart, or the state machine's rejection. */
  *plan(row: Readonly<Invocation>, how: How): Work<RestartTree> {
    return yield* this.planCallees(yield* this.#planOne(row, how, 0));
  }

  /** Adds the failed callees to a restart. Throws like `plan`. */
  *planCallees(own: Restart): Work<RestartTree> {
    this.#size = sizeOf(own.row);
    const root = own.calls.length === 0 ? own : yield* this.#withCallees(own, 0);
    this.#choices.requireAnswers();
    if (own.calls.length === 0) return withoutCallees(this.#engine.tables, own);
    return {
      root,
      callees: this.#isLarge ? [] : this.#callees,
      isLarge: this.#isLarge,
      remote: [...this.#remote],
    };
  }

  /** Returns the ID of the invocation that a call to `newest` must wait for, or undefined if `newest` needs a restart. */
  successorOf(newest: Readonly<Invocation>): string | undefined {
    if (failureOf(newest) === undefined || this.#preceding?.isNew(newest) === true) return newest.id;
    refuseRemovedRestart(this.#engine.tables, newest);
    if (this.#engine.isRemote?.(newest.id) === true) {
      this.#remote.add(newest.id);
      return newest.id;
    }
    return this.#newIds.get(newest.id) ?? this.#preceding?.newIds.get(newest.id);
  }

  get #isLarge(): boolean {
    const { tables } = this.#engine;
    return this.#count > tables.settings.sliceSize || exceedsSlice(tables, this.#size);
  }

  get #stops(): boolean {
    return this.#preceding !== undefined && this.#isLarge;
  }

  *#planOne(row: Readonly<Invocation>, how: How, depth: number): Work<Restart> {
    const key = row.target.kind === "exclusive" ? objectKeyOf(row.target) : undefined;
    const isClaimed = key !== undefined && (this.#locks.has(key) || this.#preceding?.locks.has(key) === true);
    if (key !== undefined) this.#locks.add(key);
    const options = { ...how, choices: this.#choices, depth, isClaimed, sharesLock: this.#sharesLock(row) };
    return yield* restartFromFailure(this.#engine, row, options);
  }

  #sharesLock({ target }: Readonly<Invocation>): boolean {
    if (this.#preceding === undefined || target.kind !== "exclusive") return false;
    const { objects, invocations } = this.#engine.tables;
    const holder = invocations.get(objects.get(objectKeyOf(target))?.holder ?? "");
    return holder?.source.kind === "restart" && this.#preceding.isNew(holder);
  }

  *#withCallees(restart: Restart, depth: number): Work<Restart> {
    const { tables } = this.#engine;
    const callees = new Map<string, string>();
    for (const step of restart.calls) {
      yield ROW_COST;
      if (this.#stops) break;
      const called = tables.invocations.get(step.callee ?? "");
      if (called === undefined) continue;
      const newest = newestOf(tables, called);
      try {
        callees.set(called.id, this.successorOf(newest) ?? (yield* this.#addCallee(newest, depth + 1)));
      } catch (error) {
        if (!(error instanceof UnsafeRestart) || depth > 0) throw error;
        throw new UnsafeRestart(`in ${nameOf(step)} (${newest.id}), ${error.message}`);
      }
    }
    const { record } = restart;
    if (record.carryOver === undefined || this.#isLarge) return restart;
    return { ...restart, record: { ...record, carryOver: { ...record.carryOver, callees: [...callees] } } };
  }

  *#addCallee(row: Readonly<Invocation>, depth: number): Work<string> {
    if (depth > DEPTH_MAX)
      throw new UnsafeRestart(`its failed calls are nested more than ${DEPTH_MAX} levels deep`);
    this.#count += 1;
    this.#size += sizeOf(row);
    if (this.#stops) return row.id;
    const restart = yield* this.#withCallees(yield* this.#planOne(row, {}, depth), depth);
    if (!this.#isLarge) this.#callees.push(restart);
    this.#newIds.set(row.id, restart.record.newId);
    return restart.record.newId;
  }
}
