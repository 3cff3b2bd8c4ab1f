/** Plans the restart of one invocation. `restart-tree.ts` adds its callees. */
import {
  checkedRestartJournal,
  colocateId,
  isRestartFromBeginning,
  buildRestartJournal,
  toObjectRowKey,
  checkRestartAllowed,
  rejectOldRestateRestart,
  latestRestartId,
  ROW_READ_COST,
  type RestartInheritance,
  type Invocation,
  type ApplyOutcome,
  type RestartRecord,
  type Tables,
  type PausableWork,
  restartBlocker,
  type PlannedRestart,
} from "@holdfast/engine";
import {
  CANCEL_SIGNAL_INDEX,
  decodeMessage,
  HoldfastError,
  MessageType,
  type Result,
  SCHEMA_SIGNAL_INDEX,
  type SignalNotification,
} from "@holdfast/protocol";

import { rejectionToError } from "../../../ingress/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import {
  callFailureOf,
  analyzeJournal,
  UnsafeRestart,
  type JournalAnalysis,
} from "../journal/command-history.ts";
import { filterCooperatively, findCooperatively } from "../journal/cooperative-work.ts";
import { stepHasSideEffect, hasStepSucceeded, stepLabel, type Step } from "../journal/journal-step.ts";
import { checkStepResultType } from "../journal/step-result-type.ts";
import { planRestartInheritance, NOTHING_INHERITED, inheritUnknownSteps } from "./inherited-results.ts";
import type { RestartInputEdit } from "./input-edit.ts";
import type { RestartStateUsage } from "./journaled-state-accesses.ts";
import { closeAwakeables } from "./old-awakeable-ids.ts";
import type { RestartAnswers } from "./operator-choices.ts";
import { planContinuation } from "./plan-continuation.ts";
import { addPlanRows } from "./plan-rows.ts";
import { addRestartPlanWarnings } from "./plan-warnings.ts";
import { doubtRandomValues, inheritNewSeeds, planRandomValueChange } from "./random-values.ts";
import { undoneEventsToStore } from "./restart-events.ts";
import { planMessagesFromCommand, withRestartMessages, type RestartDecisions } from "./restart-messages.ts";
import { firstStepContainingId, idsChangedByRestart, planRestartPoint } from "./restart-point.ts";
import { restartStateToValidate, planRestartState } from "./state-plan.ts";
import {
  askOperator,
  decideRestartSteps,
  inheritsResults,
  type RestartQuestionArgs,
  type RestartPlanContext,
  type RestartPlanOptions,
  type RestartStepFate,
} from "./step-decisions.ts";

export type RestartSpec = {
  readonly row: Readonly<Invocation>;
  readonly history: JournalAnalysis;
  readonly record: RestartRecord;
  /** The kept calls whose callees are restarted too. */
  readonly calls: readonly Step[];
  /** The commands after the copied journal that keep their results. */
  readonly keptLater?: ReadonlySet<Step>;
  /** See `InheritedWork`. */
  readonly lastMatched?: number;
  /** The signal indexes in the kept journal. */
  readonly signals: readonly number[];
  /** An explanation of why this restart point was chosen. */
  readonly reason?: string;
  /** The invocation's latest restart ("" for none), and its state, if the plan depends on them. */
  readonly previous?: string;
  readonly state?: RestartStateUsage | undefined;
  /** True if the plan assumes that the new invocation gets its lock immediately. */
  readonly needsLock: boolean;
  readonly continuation?: PlannedRestart["continuation"];
  readonly undoneEvents?: PlannedRestart["undoneEvents"];
};

export type RestartOverrides = {
  readonly deployment?: string | undefined;
  readonly edit?: RestartInputEdit | undefined;
};

type CommandOptions = RestartOverrides & {
  readonly fromCommand: number;
  readonly result?: Result;
  readonly choices: RestartAnswers;
};

type FailureOptions = RestartPlanOptions & {
  /** True if another restart of the same request gets the lock first. */
  readonly isClaimed: boolean;
  /** True if an earlier slice of the same restart created the lock holder. That lock does not cause a call to be reissued. */
  readonly sharesLock: boolean;
};

export type RestartEngineAccess = Pick<EngineAccess, "tables" | "invocationIdFor"> & {
  /** Set if `tables` includes copies from other partitions. See `remote-callees.ts`. */
  readonly isRemote?: (id: string) => boolean;
};

/** The fixed cost of planning one restart. */
const PLAN_COST = 5 * ROW_READ_COST;

function fromInput(
  engine: RestartEngineAccess,
  { id, target }: Readonly<Invocation>,
  { deployment, edit }: RestartOverrides,
): RestartRecord {
  const fresh = engine.invocationIdFor({ ...target, isRun: false });
  const { placement } = engine.tables.partitions;
  const newId = placement === undefined ? fresh : colocateId(placement, fresh, id);
  return { kind: "restart", id, newId, fromCommand: 0, deployment, ...(edit && { input: edit.command }) };
}

/** Throws if the state machine would reject a restart, regardless of what it keeps. */
export function requireRestartable(tables: Tables, row: Readonly<Invocation>, deployment?: string): void {
  const record = { kind: "restart", id: row.id, newId: "", fromCommand: 0, deployment } as const;
  requireAccepted(record, checkRestartAllowed(tables, row, record));
}

export function restartPointError(invocationId: string, from: string, reason: string): HoldfastError {
  return new HoldfastError("restart-point-invalid", { invocationId, from, reason });
}

function requireAccepted({ id, deployment }: RestartRecord, outcome: ApplyOutcome | undefined): void {
  if (outcome?.ok !== false) return;
  const details = { invocationId: id, ...(deployment === undefined ? {} : { deploymentId: deployment }) };
  if (outcome.code !== "handler-not-found") throw rejectionToError(outcome, details);
  const hint =
    "Restart it on a deployment that has the handler, with --on DEPLOYMENT. If there is none, register that code again.";
  throw new HoldfastError(outcome.code, details, { message: outcome.message, hint });
}

/** Returns a restart that depends on nothing but the journal. Throws if the state machine would reject its record. */
function* checked(
  tables: Tables,
  history: JournalAnalysis,
  record: RestartRecord,
): PausableWork<RestartSpec> {
  const { row, journal } = history;
  requireAccepted(record, checkRestartAllowed(tables, row, record));
  // A plan that inherits the seed comes from `planRestartPoint`, which has already read every callee.
  const copy =
    record.carryOver?.inherited.seedId === undefined
      ? checkedRestartJournal(tables, journal, record)
      : buildRestartJournal(journal, record);
  const kept = isRestartFromBeginning(record) ? { entries: [] } : yield* copy;
  if ("ok" in kept) requireAccepted(record, kept);
  const signals: number[] = [];
  for (const { type, body } of "entries" in kept ? kept.entries : []) {
    if (type !== MessageType.Signal) continue;
    const { index } = decodeMessage(type, body) as SignalNotification;
    if (index !== undefined && index !== CANCEL_SIGNAL_INDEX) signals.push(index);
    yield 1;
  }
  yield PLAN_COST;
  return { row, history, record, calls: [], signals, needsLock: false };
}

/**
 * Builds a restart that keeps the journal up to a command that an operator chose, optionally with a different result for
 * that command.
 */
export function* planRestartFromCommand(
  engine: RestartEngineAccess,
  row: Readonly<Invocation>,
  options: CommandOptions,
): PausableWork<RestartSpec> {
  const { fromCommand, result, edit, choices } = options;
  const { tables } = engine;
  const record = { ...fromInput(engine, row, options), fromCommand, ...(result && { result }) };
  const history = yield* analyzeJournal(tables, row);
  const kept = history.steps.slice(0, fromCommand + 1);
  const edited = kept[fromCommand];
  if (edited !== undefined && result?.kind === "value") checkStepResultType(edited, result.value, "restart");
  // The check of the journal stops at the first missing callee. Looking up all of them now requests their copies together.
  for (const { callee, doneAt } of engine.isRemote === undefined ? [] : kept) {
    if (callee !== undefined && doneAt === Infinity) tables.invocations.get(callee);
    yield ROW_READ_COST;
  }
  const rejection = (reason: string): HoldfastError =>
    restartPointError(row.id, `command ${fromCommand}`, reason);
  const own = result === undefined ? undefined : yield* firstStepContainingId(kept, idsChangedByRestart(row));
  if (own !== undefined)
    throw rejection(
      `command ${own.index} passes the invocation's own ID, and the new invocation has a different ID`,
    );
  const outdated = edit && (yield* findCooperatively(kept, ROW_READ_COST, (step) => edit.isPassedOnBy(step)));
  if (outdated !== undefined)
    throw rejection(
      `command ${outdated.index} passes a value that the edit changes. Restart from command ${outdated.index - 1} or lower`,
    );
  let inherited: RestartInheritance | undefined;
  try {
    const cut = { before: fromCommand + 1, newId: record.newId, budget: { entries: 0, bytes: 0 } };
    inherited = yield* inheritUnknownSteps(tables, history, cut, { choices, edit, depth: 0 });
  } catch (error) {
    throw error instanceof UnsafeRestart ? rejection(error.message) : error;
  }
  const context = { choices, history, depth: 0 };
  const messages = yield* planMessagesFromCommand(tables, context, fromCommand + 1);
  yield* addPlanRows(context, (step) => fateFromCommand(step, options));
  askAboutUndone(context, result === undefined ? kept : kept.slice(0, fromCommand));
  const state =
    fromCommand === 0 ? undefined : yield* restartStateToValidate(tables, history, fromCommand + 1, choices);
  if (state !== undefined) inherited = { ...(inherited ?? NOTHING_INHERITED), state };
  if (fromCommand > 0 && row.inherited?.newSeeds !== undefined)
    inherited = { ...(inherited ?? NOTHING_INHERITED), ...inheritNewSeeds(row) };
  // The calls that ended with the failed handler are repeated, unless the restart also keeps that failure.
  const stopped = kept.filter(
    ({ stoppedAt, index }) =>
      stoppedAt !== undefined &&
      fromCommand < (history.ending?.index ?? Infinity) &&
      (result === undefined || index < fromCommand),
  );
  const dropped = [...stopped.flatMap(({ stoppedAt }) => stoppedAt ?? []), ...messages];
  const undoneEvents = undoneEventsToStore(tables, row, choices);
  if (inherited === undefined && dropped.length === 0)
    return { ...(yield* checked(tables, history, record)), undoneEvents };
  const carryOver = { dropped, callees: [], inherited: inherited ?? NOTHING_INHERITED };
  const calls = yield* filterCooperatively(stopped, ROW_READ_COST, ({ callee = "" }) => {
    const called = tables.invocations.get(callee);
    return called !== undefined && callFailureOf(called) !== undefined;
  });
  return { ...(yield* checked(tables, history, { ...record, carryOver })), calls, undoneEvents };
}

function fateFromCommand(step: Step, { fromCommand, result }: CommandOptions): RestartStepFate | "replace" {
  if (step.index === fromCommand && result !== undefined) return "replace";
  if (step.index <= fromCommand) return step.doneAt < Infinity ? "keep" : "retry";
  return step.outcome === "unknown" && !hasStepSucceeded(step) ? "retry" : "repeat";
}

function askAboutUndone(context: RestartQuestionArgs, kept: readonly Step[]): void {
  for (const step of kept) {
    if (!hasStepSucceeded(step) || (step.outcome !== "undone" && !step.isUndoUnknown)) continue;
    const reason = `${stepLabel(step)} ${step.isUndoUnknown ? "may have been" : "was"} undone, and the restart would keep its result. To run it again, restart from command ${step.index - 1}`;
    askOperator(context, step, "undone", reason, ["keep"]);
  }
}

/**
 * Builds a restart that performs the remaining work of a failed invocation. Its kept calls still refer to the old callees.
 * Throws UnsafeRestart.
 */
export function* planRestartFromFailure(
  engine: RestartEngineAccess,
  row: Readonly<Invocation>,
  options: FailureOptions,
): PausableWork<RestartSpec> {
  const { tables } = engine;
  const previous = latestRestartId(row) ?? "";
  const record = fromInput(engine, row, options);
  const continuation = planContinuation(tables, row);
  const history = yield* analyzeJournal(tables, row);
  if (needsOnlyInput(history, options.choices)) {
    const undoneEvents = undoneEventsToStore(tables, row, options.choices);
    const reason = "the invocation had not started";
    return { ...(yield* checked(tables, history, record)), previous, continuation, undoneEvents, reason };
  }
  const decisions = yield* withRestartMessages(tables, yield* decideRestartSteps(tables, history, options));
  const isExclusive = row.target.kind === "exclusive";
  const isHeld = (continuation.startsAfter ?? restartBlocker(tables, row)) !== undefined;
  const isLocked =
    isHeld || (isExclusive && tables.objects.get(toObjectRowKey(row.target))?.holder !== undefined);
  const state = yield* planRestartState(tables, decisions, isLocked || options.isClaimed);
  const reissuesCalls = isLocked && !options.sharesLock;
  let point = yield* planRestartPoint(tables, decisions, state, reissuesCalls);
  // Up to version 5 of Restate's protocol, the random numbers depend on the invocation's ID, so no command can be copied.
  const isFresh =
    hasLeftNothing(decisions) || rejectOldRestateRestart(row.id, row.restateVersion) !== undefined;
  const change = isFresh ? undefined : yield* planRandomValueChange(tables, decisions, point.before);
  if (change !== undefined)
    point = yield* planRestartPoint(tables, decisions, state, reissuesCalls, change.first);
  const [before, calls] = isFresh ? [1, []] : [point.before, point.calls];
  const cut = { before, newId: record.newId, budget: { entries: 0, bytes: 0 } };
  // With new random numbers, any command may differ from the original.
  const effective = isFresh ? { ...decisions, horizon: 0 } : decisions;
  const { inherited, keptLater, lastMatched } = yield* planRestartInheritance(tables, effective, state, cut);
  if (!isFresh && row.restateVersion > 0) askAboutUuids(decisions);
  const uuidWarning = isFresh ? undefined : doubtRandomValues(decisions, change);
  const { dropped } = point;
  const carryOver = isFresh
    ? { dropped, callees: [], inherited: withoutSeedAndSignals(inherited) }
    : {
        dropped,
        callees: [],
        inherited: {
          ...inherited,
          ...inheritNewSeeds(row, change),
          ...(yield* closeAwakeables(tables, decisions)),
        },
        keepsSignals: true as const,
      };
  const reason = explainRestart(
    point.reason,
    calls,
    isLocked || options.isClaimed ? inherited.state : undefined,
  );
  return {
    ...(yield* checked(tables, history, { ...record, fromCommand: before - 1, carryOver })),
    previous,
    continuation,
    undoneEvents: undoneEventsToStore(tables, row, options.choices),
    state,
    needsLock: isExclusive && !isLocked && (state.expected.size > 0 || calls.length > 0),
    calls,
    keptLater,
    lastMatched,
    reason: [
      reason,
      ...addRestartPlanWarnings(decisions, state, carryOver.inherited, keptLater, { before, uuidWarning }),
    ].join(". Warning: "),
  };
}

/** `waitingState` is the state basis of a restart that waits for its lock. */
function explainRestart(
  reason: string,
  calls: readonly Step[],
  waitingState: RestartInheritance["state"],
): string {
  const isChecked =
    waitingState?.rereads === false && waitingState.expected.some((each) => !("isUnread" in each));
  return [
    reason,
    ...(calls.length > 0 ? ["the invocations that it called also resume"] : []),
    ...(isChecked ? ["it waits for its lock, and stops if the state that it read changes"] : []),
  ].join("; ");
}

function withoutSeedAndSignals(inherited: RestartInheritance): RestartInheritance {
  const { seedId: _seedId, takesSignals: _takesSignals, ...rest } = inherited;
  return rest;
}

/** Returns true for an invocation that had not started, unless a repair must ask about its late signals. */
function needsOnlyInput({ row, lateSignals }: JournalAnalysis, { given }: RestartAnswers): boolean {
  const isUnstarted = row.attempt === 0 && row.inherited === undefined && row.commandCount === 1;
  return isUnstarted && (lateSignals.length === 0 || given.isRepair !== true);
}

/** Restate's SDKs give steps no key, so handlers use UUIDs instead. A provider would repeat its old response for such a key. */
function askAboutUuids(decisions: RestartPlanContext): void {
  for (const [step, decision] of decisions.fates) {
    if (decision !== "repeat" || step.role === undefined || step.outcome === "done") continue;
    const reason = `${stepLabel(step)} would run again with the same UUIDs. If it uses one as an idempotency key, restart from the beginning`;
    askOperator(decisions, step, "same-uuid", reason, ["rerun"]);
  }
}

/**
 * Returns true if every step of the invocation either failed without effect or was undone. The restart then starts from
 * scratch with new random numbers, so any key that the handler derives from them is also new.
 */
function hasLeftNothing({
  history: { row, work, signals },
  cause,
  fates,
  messages,
}: RestartDecisions): boolean {
  const { inherited } = row;
  if (
    messages.keepsLateSignals ||
    inherited?.seedId !== undefined ||
    inheritsResults(inherited) ||
    (inherited?.keys.bases.length ?? 0) + (inherited?.keys.steps.length ?? 0) > 0
  )
    return false;
  const [, first] = work;
  // The input was rejected, or the handler threw before issuing any command.
  if (first === undefined) return cause.kind === "threw";
  if (first.role === undefined || !stepHasSideEffect(first) || cause.kind === "stopped") return false;
  // The handler's own notes are recorded as signals, but no other party has sent them.
  if (row.settledSignals.size + signals.length > Number(row.settledSignals.has(SCHEMA_SIGNAL_INDEX)))
    return false;
  const isVoid = ([step, decision]: [Step, string]): boolean =>
    step.role !== undefined &&
    (decision === "repeat" || step.role === "ticket" || step.failure?.isTicketUsed === true);
  return [...fates].every(isVoid);
}
