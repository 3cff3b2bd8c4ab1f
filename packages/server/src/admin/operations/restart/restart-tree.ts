/** Plans the restart of an invocation together with its failed callees, and decides whether it fits into one slice. */
import {
  lateSignalsVersion,
  newestSuccessor,
  operatorOutcomesVersion,
  type Invocation,
  isRestartFromBeginning,
  latestRestartId,
  type PausableWork,
  type PlannedRestart,
  ROW_READ_COST,
  type Tables,
  toObjectRowKey,
} from "@holdfast/engine";

import { callFailureOf, throwIfRestartRemoved, UnsafeRestart } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT } from "../journal/cooperative-work.ts";
import { stepLabel } from "../journal/journal-step.ts";
import type { RestartDeployments } from "./choose-deployments.ts";
import { changedStateKeys } from "./journaled-state-accesses.ts";
import { keptWorkOf } from "./kept-work.ts";
import { restartChoicesForCallees, type RestartAnswers } from "./operator-choices.ts";
import {
  type RestartSpec,
  planRestartFromFailure,
  type RestartOverrides,
  type RestartEngineAccess,
} from "./restart-records.ts";
import { CALL_DEPTH_MAX } from "./step-decisions.ts";

/** The number of journal entries that a slice copies, per unit of `sliceSize`. */
export const ENTRIES_PER_WORK_UNIT = 20;

export type RestartTree = {
  readonly root: RestartSpec;
  /** The restarts to apply before the root, innermost first. Empty for a large tree, whose slices plan their own callees. */
  readonly callees: readonly RestartSpec[];
  readonly isLarge: boolean;
  /** The failed callees in other partitions. The plan waits for their old outcomes, so restart them and plan again. */
  readonly remote: readonly string[];
};

/** The restarts that precede a tree within a large restart. */
export type PrecedingRestarts = {
  /** The new IDs of the invocations that the current slice restarts, by old ID. */
  readonly newIds: ReadonlyMap<string, string>;
  /** The keys of the objects that those restarts will lock. */
  readonly locks: ReadonlySet<string>;
  /** Returns true for an invocation that the large restart may have created. It is not restarted again if it has failed. */
  readonly isNew: (row: Readonly<Invocation>) => boolean;
};

/** Returns the size of a journal, in entries. A large entry counts as several. */
export function weightedJournalLength({ journalLength, journalBytes }: Readonly<Invocation>): number {
  return journalLength + journalBytes / BYTES_PER_WORK_UNIT;
}

/** Plans one tree. Without `preceding`, it checks every callee. Otherwise, it stops as soon as the tree is known to be large. */
export class RestartTreePlanner {
  readonly #engine: RestartEngineAccess;
  readonly #choices: RestartAnswers;
  readonly #deployments: RestartDeployments;
  readonly #preceding: PrecedingRestarts | undefined;
  readonly #newIds = new Map<string, string>();
  readonly #locks = new Set<string>();
  readonly #callees: RestartSpec[] = [];
  readonly #remote = new Set<string>();
  #count = 0;
  #size = 0;

  constructor(
    engine: RestartEngineAccess,
    choices: RestartAnswers,
    deployments: RestartDeployments,
    preceding?: PrecedingRestarts,
  ) {
    this.#engine = engine;
    this.#choices = choices;
    this.#deployments = deployments;
    this.#preceding = preceding;
  }

  /** `row` must have failed, and must still have its journal. Throws UnsafeRestart, or the state machine's rejection. */
  *plan(row: Readonly<Invocation>, how: RestartOverrides): PausableWork<RestartTree> {
    return yield* this.planCallees(yield* this.#planOne(row, how, 0));
  }

  /** Adds the failed callees to a restart. Throws like `plan`. */
  *planCallees(own: RestartSpec): PausableWork<RestartTree> {
    this.#size = weightedJournalLength(own.row);
    this.#addKeptWork(own);
    const root = own.calls.length === 0 ? own : yield* this.#withCallees(own, 0);
    // A slice cannot ask. A request first adds the questions of the callees in other partitions.
    if (this.#preceding !== undefined) this.#choices.requireAnswers();
    const isLarge = this.#isLarge && (own.calls.length > 0 || !isRestartFromBeginning(own.record));
    return { root, callees: isLarge ? [] : this.#callees, isLarge, remote: [...this.#remote] };
  }

  /** Returns the ID of the invocation that a call to `newest` must wait for, or undefined if `newest` needs a restart. */
  successorOf(newest: Readonly<Invocation>): string | undefined {
    if (callFailureOf(newest) === undefined || this.#preceding?.isNew(newest) === true) return newest.id;
    throwIfRestartRemoved(this.#engine.tables, newest);
    if (this.#engine.isRemote?.(newest.id) === true) {
      this.#remote.add(newest.id);
      return newest.id;
    }
    return this.#newIds.get(newest.id) ?? this.#preceding?.newIds.get(newest.id);
  }

  get #isLarge(): boolean {
    const { sliceSize } = this.#engine.tables.settings;
    return this.#count > sliceSize || this.#size > ENTRIES_PER_WORK_UNIT * sliceSize;
  }

  get #stops(): boolean {
    return this.#preceding !== undefined && this.#isLarge;
  }

  *#planOne(row: Readonly<Invocation>, how: RestartOverrides, depth: number): PausableWork<RestartSpec> {
    const key = row.target.kind === "exclusive" ? toObjectRowKey(row.target) : undefined;
    const isClaimed = key !== undefined && (this.#locks.has(key) || this.#preceding?.locks.has(key) === true);
    if (key !== undefined) this.#locks.add(key);
    // A request reports the rejection after it has found all questions.
    const rejection = this.#preceding && this.#deployments.rejectionOf(row.id);
    if (rejection !== undefined) throw rejection;
    const deployment = how.deployment ?? this.#deployments.fallbackOf(row.id);
    const options = {
      ...how,
      deployment,
      choices: this.#choices,
      depth,
      isClaimed,
      sharesLock: this.#sharesLock(row),
    };
    return yield* planRestartFromFailure(this.#engine, row, options);
  }

  #addKeptWork({ history, record, lastMatched }: RestartSpec): void {
    this.#choices.keptWork.push(keptWorkOf(this.#engine.tables, history, record, lastMatched));
  }

  #sharesLock({ target }: Readonly<Invocation>): boolean {
    if (this.#preceding === undefined || target.kind !== "exclusive") return false;
    const { objects, invocations } = this.#engine.tables;
    const holder = invocations.get(objects.get(toObjectRowKey(target))?.holder ?? "");
    return holder?.source.kind === "restart" && this.#preceding.isNew(holder);
  }

  *#withCallees(restart: RestartSpec, depth: number): PausableWork<RestartSpec> {
    const { tables } = this.#engine;
    const callees = new Map<string, string>();
    for (const step of restart.calls) {
      yield ROW_READ_COST;
      if (this.#stops) break;
      const called = tables.invocations.get(step.callee ?? "");
      if (called === undefined) continue;
      const newest = newestSuccessor(tables, called);
      try {
        callees.set(called.id, this.successorOf(newest) ?? (yield* this.#addCallee(newest, depth + 1)));
      } catch (error) {
        if (!(error instanceof UnsafeRestart) || depth > 0) throw error;
        throw new UnsafeRestart(`in ${stepLabel(step)} (${newest.id}), ${error.message}`, error.failedCallee);
      }
    }
    const { record } = restart;
    if (record.carryOver === undefined || this.#isLarge) return restart;
    return { ...restart, record: { ...record, carryOver: { ...record.carryOver, callees: [...callees] } } };
  }

  *#addCallee(row: Readonly<Invocation>, depth: number): PausableWork<string> {
    if (depth > CALL_DEPTH_MAX)
      throw new UnsafeRestart(`its failed calls are nested more than ${CALL_DEPTH_MAX} levels deep`);
    this.#count += 1;
    this.#size += weightedJournalLength(row);
    if (this.#stops) return row.id;
    const own = yield* this.#planOne(row, {}, depth);
    this.#addKeptWork(own);
    const restart = yield* this.#withCallees(own, depth);
    if (!this.#isLarge) this.#callees.push(restart);
    this.#newIds.set(row.id, restart.record.newId);
    return restart.record.newId;
  }
}

// Detects plans that became stale while the planning was paused, and prepares the others for the log.

/**
 * Returns the restarts of a tree in the order in which they must be applied, or undefined if the tree must be planned again.
 * The state machine checks the preconditions once more, because backpressure can delay a proposal.
 */
export function restartsWithPreconditions(
  tables: Tables,
  { root, callees, isLarge }: RestartTree,
  { takesAll, given }: Pick<RestartAnswers, "takesAll" | "given">,
  mustBeWanted = false,
): readonly PlannedRestart[] | undefined {
  const planned: PlannedRestart[] = [];
  const { undoneWork, ...answers } = restartChoicesForCallees(given);
  const choices = undoneWork && tables.hasBehavior("undoneEvents") ? { ...answers, undoneWork } : answers;
  for (const restart of [...callees, root]) {
    const expected = preconditionsOf(tables, restart);
    if (expected === undefined) return undefined;
    const { record, calls, signals, continuation, undoneEvents } = restart;
    const sliced = { calls: calls.map(({ index }) => index), takesAll, choices, signals };
    planned.push({
      record,
      expected: mustBeWanted ? { ...expected, isStillWanted: true } : expected,
      ...(continuation && { continuation }),
      ...(undoneEvents && { undoneEvents }),
      ...(isLarge && { sliced }),
    });
  }
  return planned;
}

function preconditionsOf(
  tables: Tables,
  { row: { id, createdAt, target }, history, previous, state, needsLock }: RestartSpec,
): PlannedRestart["expected"] | undefined {
  const row = tables.invocations.get(id);
  if (row?.createdAt !== createdAt || row.journalLength === 0) return undefined;
  const outcomesVersion = operatorOutcomesVersion(history.row);
  if (operatorOutcomesVersion(row) !== outcomesVersion) return undefined;
  const lateVersion = lateSignalsVersion(history.row);
  if (lateSignalsVersion(row) !== lateVersion) return undefined;
  const restart = latestRestartId(row) ?? "";
  if (previous !== undefined && previous !== restart) return undefined;
  const object = target.kind === "plain" ? undefined : tables.objects.get(toObjectRowKey(target));
  if (needsLock && object?.holder !== undefined) return undefined;
  const expected = {
    createdAt,
    restart,
    needsLock,
    ...(outcomesVersion !== undefined && { outcomesVersion }),
    ...(lateVersion !== undefined && { lateSignalsVersion: lateVersion }),
  };
  // A restart that waits for its lock validates its state when it gets the lock.
  if (state === undefined || state.expected.size === 0 || object?.holder !== undefined) return expected;
  const isValid = changedStateKeys(tables, history, state.expected).every((name) => state.changed.has(name));
  return isValid ? { ...expected, stateVersion: object?.stateVersion ?? 0 } : undefined;
}
