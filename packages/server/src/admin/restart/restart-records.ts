/** Plans the restart of one invocation. `restart-tree.ts` adds its callees. */
import {
  checkedJournal,
  idNextTo,
  keepsOnlyInput,
  keptJournal,
  refuseRestart,
  refuseUnseeded,
  restartOf,
  ROW_COST,
  type Inheritance,
  type Invocation,
  type Outcome,
  type RestartRecord,
  type Tables,
  type Work,
} from "@holdfast/engine";
import {
  CANCEL_SIGNAL,
  decodeMessage,
  HoldfastError,
  MessageType,
  type Result,
  type SignalNotification,
} from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import {
  failureOf,
  hasEffect,
  readHistory,
  UnsafeRestart,
  wasRefused,
  type History,
  type Step,
} from "./history.ts";
import { inheritanceOf, NOTHING, unknownOutcomesOf } from "./inheritance.ts";
import type { InputEdit } from "./input-edit.ts";
import { appends } from "./list-check.ts";
import { filter, find, passOver } from "./pausing.ts";
import {
  diagnose,
  firstWithId,
  idsOf,
  repeatedFrom,
  restartPointOf,
  type Diagnosis,
  type PointOptions,
} from "./restart-point.ts";
import { StateCheck } from "./state-check.ts";
import { transactionsIn } from "./transactions.ts";

export type Restart = {
  readonly row: Readonly<Invocation>;
  readonly history: History;
  readonly record: RestartRecord;
  /** The kept calls whose callees are restarted too. */
  readonly calls: readonly Step[];
  /** The signal indexes in the kept journal. */
  readonly signals: readonly number[];
  /** An explanation of why this restart point was chosen. */
  readonly reason?: string;
  /** The invocation's latest restart ("" for none), and its state, if the plan depends on them. */
  readonly previous?: string;
  readonly state?: StateCheck | undefined;
  /** True if the plan assumes that the new invocation gets its lock immediately. */
  readonly needsLock: boolean;
};

export type How = { readonly deployment?: string | undefined; readonly edit?: InputEdit | undefined };

export type FailureOptions = How & PointOptions & { readonly takesAll: boolean; readonly depth: number };

export type Planner = Pick<EngineAccess, "tables" | "invocationIdFor"> & {
  /** Set if `tables` includes copies from other partitions. See `remote-callees.ts`. */
  readonly isRemote?: (id: string) => boolean;
};

/** The fixed cost of planning one restart. */
const PLAN_COST = 5 * ROW_COST;

function fromInput(
  engine: Planner,
  { id, target }: Readonly<Invocation>,
  { deployment, edit }: How,
): RestartRecord {
  const fresh = engine.invocationIdFor({ ...target, isRun: false });
  const { placement } = engine.tables.partitions;
  const newId = placement === undefined ? fresh : idNextTo(placement, fresh, id);
  return {
    kind: "restart",
    id,
    newId,
    fromCommand: 0,
    deployment,
    ...(edit === undefined ? {} : { input: edit.command }),
  };
}

/** Throws if the state machine would reject a restart, regardless of what it keeps. */
export function requireRestartable(tables: Tables, row: Readonly<Invocation>, deployment?: string): void {
  const record = { kind: "restart", id: row.id, newId: "", fromCommand: 0, deployment } as const;
  requireAccepted(record, refuseRestart(tables, row, record));
}

function requireAccepted({ id, deployment }: RestartRecord, outcome: Outcome | undefined): void {
  if (outcome?.ok === false)
    throw refusalOf(outcome, {
      invocationId: id,
      ...(deployment === undefined ? {} : { deploymentId: deployment }),
    });
}

/** Returns a restart that depends on nothing but the journal. Throws if the state machine would reject its record. */
function* checked(tables: Tables, history: History, record: RestartRecord): Work<Restart> {
  const { row, journal } = history;
  requireAccepted(record, refuseRestart(tables, row, record));
  // A plan that inherits the seed comes from `restartPointOf`, which has already read every callee.
  const copy =
    record.carryOver?.inherited.seedId === undefined
      ? checkedJournal(tables, journal, record)
      : keptJournal(journal, record);
  const kept = keepsOnlyInput(record) ? { entries: [] } : yield* copy;
  if ("ok" in kept) requireAccepted(record, kept);
  const signals: number[] = [];
  for (const { type, body } of "entries" in kept ? kept.entries : []) {
    if (type !== MessageType.Signal) continue;
    const { index } = decodeMessage(type, body) as SignalNotification;
    if (index !== undefined && index !== CANCEL_SIGNAL) signals.push(index);
    yield 1;
  }
  yield PLAN_COST;
  return { row, history, record, calls: [], signals, needsLock: false };
}

/**
 * Builds a restart that keeps the journal up to a command that an operator chose, optionally with a different result for
 * that command.
 */
export function* restartFrom(
  engine: Planner,
  row: Readonly<Invocation>,
  {
    deployment,
    fromCommand,
    result,
    edit,
  }: How & Pick<RestartRecord, "fromCommand"> & { readonly result?: Result },
): Work<Restart> {
  const { tables } = engine;
  const record = {
    ...fromInput(engine, row, { deployment, edit }),
    fromCommand,
    ...(result === undefined ? {} : { result }),
  };
  const history = yield* readHistory(tables, row);
  const kept = history.steps.slice(0, fromCommand + 1);
  // The check of the journal stops at the first missing callee. Looking up all of them now requests their copies together.
  for (const { callee, doneAt } of engine.isRemote === undefined ? [] : kept) {
    if (callee !== undefined && doneAt === Infinity) tables.invocations.get(callee);
    yield ROW_COST;
  }
  const refusal = (reason: string): HoldfastError =>
    new HoldfastError("restart-point-invalid", {
      invocationId: row.id,
      from: `command ${fromCommand}`,
      reason,
    });
  const own = result === undefined ? undefined : yield* firstWithId(kept, idsOf(row));
  if (own !== undefined)
    throw refusal(
      `command ${own.index} passes the invocation's own ID, and the new invocation has a different ID`,
    );
  const outdated = edit && (yield* find(kept, ROW_COST, (step) => edit.isPassedOnBy(step)));
  if (outdated !== undefined)
    throw refusal(
      `command ${outdated.index} passes a value that the edit changes. Use --from ${outdated.index - 1} or lower`,
    );
  let inherited: Inheritance | undefined;
  try {
    const cut = { before: fromCommand + 1, newId: record.newId, depth: 0, budget: { used: 0 } };
    inherited = yield* unknownOutcomesOf(tables, history, { ...cut, edit });
  } catch (error) {
    throw error instanceof UnsafeRestart ? refusal(error.message) : error;
  }
  // The calls that ended with the failed handler are repeated, unless the restart also keeps that failure.
  const stopped = kept.filter(
    ({ stoppedAt, index }) =>
      stoppedAt !== undefined &&
      fromCommand < (history.ending?.index ?? Infinity) &&
      (result === undefined || index < fromCommand),
  );
  if (inherited === undefined && stopped.length === 0) return yield* checked(tables, history, record);
  const dropped = stopped.flatMap(({ stoppedAt }) => stoppedAt ?? []);
  const carryOver = { dropped, callees: [], inherited: inherited ?? NOTHING };
  const calls = yield* filter(stopped, ROW_COST, ({ callee = "" }) => {
    const called = tables.invocations.get(callee);
    return called !== undefined && failureOf(called) !== undefined;
  });
  return { ...(yield* checked(tables, history, { ...record, carryOver })), calls };
}

/**
 * Builds a restart that performs the remaining work of a failed invocation. Its kept calls still refer to the old callees.
 * Throws UnsafeRestart.
 */
export function* restartFromFailure(
  engine: Planner,
  row: Readonly<Invocation>,
  options: FailureOptions,
): Work<Restart> {
  const { tables } = engine;
  const { takesAll, depth, edit } = options;
  const previous = restartOf(row) ?? "";
  const record = fromInput(engine, row, options);
  const history = yield* readHistory(tables, row);
  const why = whyNothingIsKept(row);
  if (why !== undefined) return { ...(yield* checked(tables, history, record)), previous, reason: why };
  const diagnosis = yield* diagnose(history, takesAll);
  const state = new StateCheck(tables, history);
  yield passOver(history.steps);
  const { before, dropped, calls, reason } = yield* restartPointOf(tables, diagnosis, state, options);
  const needsLock = row.target.kind === "exclusive" && !state.isLocked && (state.isUsed || calls.length > 0);
  const basis = { previous, state: state.isUsed ? state : undefined, needsLock };
  yield passOver(history.steps);
  if (hasLeftNothing(diagnosis)) {
    state.requireRepeatable(repeatedFrom(diagnosis, 0));
    return { ...(yield* checked(tables, history, record)), ...basis, reason };
  }
  const cut = { before, newId: record.newId, depth, budget: { used: 0 }, edit };
  const carryOver = { dropped, callees: [], inherited: yield* inheritanceOf(tables, diagnosis, cut) };
  return {
    ...(yield* checked(tables, history, { ...record, fromCommand: before - 1, carryOver })),
    ...basis,
    calls,
    reason: calls.length === 0 ? reason : `${reason}; the invocations that it called also resume`,
  };
}

function whyNothingIsKept(row: Readonly<Invocation>): string | undefined {
  if (row.attempt === 0 && row.inherited === undefined && row.commandCount === 1)
    return "the invocation had not started";
  return refuseUnseeded(row.id, row.restateVersion) === undefined
    ? undefined
    : "the SDK generates different random numbers for a new invocation, so no steps can be kept";
}

/**
 * Returns true if every step of the invocation either failed without effect or was undone. The restart then starts from
 * scratch with new random numbers, so any key that the handler derives from them is also new.
 */
function hasLeftNothing({ history, cause, work, takenBack }: Diagnosis): boolean {
  const [, first] = work;
  // The input was rejected, or the handler threw before issuing any command.
  if (first === undefined && cause.kind === "threw") return history.row.inherited === undefined;
  if (first?.command.type !== MessageType.Run || !hasEffect(first) || work.some(appends)) return false;
  if (
    history.row.settledSignals.size + history.signals.length > 0 ||
    history.row.inherited !== undefined ||
    cause.kind === "stopped"
  )
    return false;
  const failed = new Set(cause.failed);
  // Ignore tickets, because only the transaction changes the user's data. Count every transaction, because `hasEffect`
  // mistakes one that is named "now" for a read of the clock.
  const transactions = transactionsIn(work);
  const tickets = new Set(transactions.values());
  return work
    .filter((step) => transactions.has(step) || (hasEffect(step) && !tickets.has(step)))
    .every((step) => takenBack.has(step) || (failed.has(step) && wasRefused(step)));
}
