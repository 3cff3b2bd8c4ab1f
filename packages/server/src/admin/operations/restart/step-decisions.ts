/** Decides what a restart from the failed step does with each command, according to docs/reference/restarts.md. */
import {
  latestRestartId,
  newestContinuation,
  ROW_READ_COST,
  newestSuccessor,
  failureHandlerIdOf,
  operatorOutcomesOf,
  type RestartInheritance,
  type Tables,
  type PausableWork,
} from "@holdfast/engine";
import {
  CLOCK_STEP_NAME,
  commandIdentity,
  isCallInputIdentity,
  MessageType,
  type RestartQuestion,
} from "@holdfast/protocol";

import {
  callFailureOf,
  isDeduplicatedByKey,
  analyzeJournal,
  UnsafeRestart,
  type JournalAnalysis,
} from "../journal/command-history.ts";
import {
  keepOrRerunStepName,
  stepHasSideEffect,
  hasIdempotencyKey,
  mayOverrideEffect,
  isStepDone,
  isStateRead,
  stepLabel,
  isCancelStep,
  type Step,
} from "../journal/journal-step.ts";
import { findRestartFailureCause, type CallFailureCause } from "./failure-cause.ts";
import type { RestartInputEdit } from "./input-edit.ts";
import type { RestartAnswers } from "./operator-choices.ts";
import {
  applyDeclaredUndo,
  canBeUndone,
  handlerSubject,
  locateFailureForRows,
  markContinuedCall,
  markOutcome,
  markUndone,
  stepSubject,
} from "./plan-rows.ts";
import {
  doubtFailedUndo,
  doubtOutdatedResult,
  doubtRejectedKey,
  doubtReusedKey,
  doubtUnknownOutcome,
  needsOutcomeCheck,
} from "./step-doubts.ts";

/** The maximum depth to which a chain of failed calls is followed. */
export const CALL_DEPTH_MAX = 100;
const CLOCK_IDENTITY = commandIdentity({ type: MessageType.Run, completionId: 0, name: CLOCK_STEP_NAME });

/** `keep`: its result or failure stands. `retry`: it runs with its old key. `repeat`: it runs with a new key. */
export type RestartStepFate = "keep" | "retry" | "repeat";

export type RestartPlanOptions = {
  readonly choices: RestartAnswers;
  /** The edit to the input of the outermost invocation. Any nested call may then have a different input. */
  readonly edit?: RestartInputEdit | undefined;
  readonly deployment?: string | undefined;
  readonly depth: number;
  /** For a callee, the undone step of a caller that its call followed. */
  readonly undoneInCaller?: Step | undefined;
};

export type RestartPlanContext = RestartPlanOptions & {
  readonly history: JournalAnalysis;
  readonly cause: CallFailureCause;
  /** Has no entry for state operations, sleeps and clock reads. */
  readonly fates: ReadonlyMap<Step, RestartStepFate>;
  /** The commands whose recorded results do not stand. */
  readonly again: ReadonlySet<Step>;
  /** The position of the first such result. The commands that the handler issued before it will be issued again. */
  readonly horizon: number;
  /** The undone step whose result the handler received first, among those that run again. */
  readonly firstUndone: Step | undefined;
  /** True if the SDK can keep commands beyond the copied journal. */
  readonly canKeep: boolean;
  /** True if the restart runs on another deployment than the original did. */
  readonly isRedeployed: boolean;
};

export type RestartQuestionArgs = Pick<RestartPlanContext, "choices" | "history" | "depth">;

export function askOperator(
  context: RestartQuestionArgs,
  step: Step,
  kind: RestartQuestion["kind"],
  reason: string,
  answers: RestartQuestion["answers"] = ["keep", "rerun"],
): "keep" | "rerun" {
  const name = keepOrRerunStepName(step) ?? stepLabel(step);
  return context.choices.ask(stepSubject(context, step, name), kind, reason, answers);
}

/** Returns the operator's answer for a command, unless it only follows from `others`. */
export function answerFor(context: RestartQuestionArgs, step: Step): "keep" | "rerun" | undefined {
  const name = keepOrRerunStepName(step);
  if (name === undefined) return undefined;
  const isVoid = step.outcome === "undone" || step.outcome === "no-effect";
  const unasked = isStepDone(step) ? (isVoid ? "keep" : "rerun") : undefined;
  return context.choices.named(stepSubject(context, step, name), unasked);
}

export function* decideRestartSteps(
  tables: Tables,
  history: JournalAnalysis,
  options: RestartPlanOptions,
): PausableWork<RestartPlanContext> {
  const { row, work } = history;
  const deployment = options.deployment ?? tables.service(row.target.service)?.deployment ?? "";
  const canKeep = tables.deployments.get(deployment)?.manifest.takesKeptCommands === true;
  const context = { ...options, history };
  yield* locateFailureForRows(history);
  yield* applyReversals(context);
  const continued = yield* continuedCallsAfterUndo(tables, history, options);
  const cause = yield* findRestartFailureCause(history, options.choices.takesAll, (step) => {
    const answer = answerFor(context, step);
    // For these steps, "keep" refers to their work, and not to their failure.
    return answer === "keep" && (continued.has(step) || needsOutcomeCheck(context, step))
      ? undefined
      : answer;
  });
  const lastAction = work.slice(0, cause.end).findLast(mayOverrideEffect)?.index ?? 0;
  const fates = new Map<Step, RestartStepFate>();
  let firstUndone: Step | undefined;
  // The positions of the first new result that the handler's code receives, and of the first new ticket, which only the SDK sees.
  let [newResultAt, newTicketAt] = [Infinity, Infinity];
  for (const step of work) {
    yield 1;
    if (!stepHasSideEffect(step) && keepOrRerunStepName(step) === undefined) continue;
    let decision = decideStep(context, cause, step);
    // The handler may have thrown because of what these steps returned.
    const isSuspect = step.role === "repeatable" && cause.kind === "threw" && step.index > lastAction;
    if (decision === "keep" && isSuspect && answerFor(context, step) !== "keep") decision = "retry";
    const undone = undoneStepBefore({ undoneInCaller: options.undoneInCaller, firstUndone }, step);
    if (decision === "keep" && undone !== undefined && isUnconfirmedWork(context, step))
      decision = keepsAfterUndo({ ...context, cause }, step, undone) ? "keep" : "repeat";
    if (
      undone !== undefined &&
      reusesKey(step, decision, canKeep) &&
      doubtReusedKey(context, step) === "rerun"
    ) {
      markUndone(step);
      decision = "repeat";
    }
    const followsNewResult = undone === undefined && step.issuedAt > newResultAt && step.index < cause.end;
    if (decision === "keep" && followsNewResult && isKeptByName(step, canKeep))
      decision = doubtOutdatedResult(context, step) === "keep" ? "keep" : "repeat";
    if (decision === "repeat" || (step.role === "repeatable" && step.issuedAt > newTicketAt))
      newResultAt = Math.min(newResultAt, step.role === "ticket" ? Infinity : step.doneAt);
    if (decision === "repeat") newTicketAt = Math.min(newTicketAt, step.ticket?.doneAt ?? Infinity);
    const isUndone = decision === "repeat" && (step.outcome === "undone" || step.isUndoUnknown);
    if (isUndone && step.doneAt < (firstUndone?.doneAt ?? Infinity)) firstUndone = step;
    if (decision === "repeat" && step.callee !== undefined) rejectRepeatedKey(tables, step);
    fates.set(step, decision);
    if (step.ticket !== undefined && decision === "repeat") fates.set(step.ticket, decision);
  }
  yield* askAboutReversal(tables, context, cause, fates);
  const again = new Set<Step>();
  let horizon = cause.since;
  for (const [step, decision] of fates) {
    const isReplaced =
      decision === "keep" ? cause.failed.has(step) : decision === "repeat" || step.doneAt < Infinity;
    // Without kept commands, a transaction finds its old ticket used, and takes a new one.
    if (!isReplaced || (step.role === "ticket" && !canKeep && step.failure === undefined)) continue;
    again.add(step);
    horizon = Math.min(horizon, step.doneAt);
  }
  const isRedeployed = (row.deployment ?? deployment) !== deployment;
  return { ...options, history, cause, fates, again, horizon, firstUndone, canKeep, isRedeployed };
}

/** Revises the decisions after the message at a journal position was dropped. The work that followed may contain its value. */
export function* withDroppedMessage(
  tables: Tables,
  decisions: RestartPlanContext,
  at: number,
): PausableWork<RestartPlanContext> {
  const { cause, canKeep, horizon } = decisions;
  const [fates, again] = [new Map(decisions.fates), new Set(decisions.again)];
  for (const [step, decision] of decisions.fates) {
    yield 1;
    const follows = step.issuedAt > at && step.index < cause.end;
    // Work that followed an undone step already has a question.
    if (!follows || decision !== "keep" || undoneStepBefore(decisions, step) !== undefined) continue;
    if (!isKeptByName(step, canKeep)) continue;
    if (doubtOutdatedResult(decisions, step, "a message that is discarded") === "keep") continue;
    if (step.callee !== undefined) rejectRepeatedKey(tables, step);
    for (const each of step.ticket === undefined ? [step] : [step.ticket, step]) {
      fates.set(each, "repeat");
      again.add(each);
    }
  }
  return { ...decisions, fates, again, horizon: Math.min(horizon, at) };
}

/** Marks the steps that the operator states were reversed. */
function* applyReversals(context: RestartQuestionArgs): PausableWork<void> {
  const { work } = context.history;
  for (const step of context.choices.given.undone?.length ? work : []) {
    yield 1;
    applyDeclaredUndo(context, step);
  }
  for (const step of work.filter(({ undoFailed, isUndoUnknown }) => undoFailed && !isUndoUnknown)) {
    yield 1;
    const isRepeated = isStepDone(step) && answerFor(context, step) === "rerun";
    if (!isRepeated && doubtFailedUndo(context, step) === "rerun") markUndone(step);
  }
}

/** Returns true if a step after the copied journal may be in effect, and runs with its old key. See `reissuedDecision`. */
function reusesKey(step: Step, decision: RestartStepFate, canKeep: boolean): boolean {
  const { role, command, outcome, lostAt } = step;
  if (role === undefined || command.isCleanup === true || !canBeUndone(step)) return false;
  if (decision === "repeat") return !canKeep && outcome === "done";
  return decision === "retry" || !canKeep || (lostAt !== undefined && role !== "at-most-once");
}

/** Returns true for work whose result the restart can keep after the copied journal. A race is decided again. */
function isKeptByName(step: Step, canKeep: boolean): boolean {
  const isWork = mayOverrideEffect(step) && keepOrRerunStepName(step) !== undefined;
  return isWork && step.lostAt === undefined && (canKeep || step.callee !== undefined);
}

/**
 * Finds the failed calls after an undone step whose callees are in flight or have succeeded since. For those, "keep" refers to
 * the callee's work, not to the old failure.
 */
function* continuedCallsAfterUndo(
  tables: Tables,
  { work }: JournalAnalysis,
  { undoneInCaller }: RestartPlanOptions,
): PausableWork<ReadonlySet<Step>> {
  const continued = new Set<Step>();
  let undoneAt = undoneInCaller === undefined ? Infinity : 0;
  for (const step of work) {
    if (step.outcome === "undone" || step.isUndoUnknown) undoneAt = Math.min(undoneAt, step.doneAt);
    if (
      step.callee === undefined ||
      step.outcome !== undefined ||
      step.failure === undefined ||
      step.issuedAt < undoneAt
    )
      continue;
    yield ROW_READ_COST;
    const row = tables.invocations.get(step.callee);
    const callee = row && newestSuccessor(tables, row);
    if (callee === undefined || callFailureOf(callee) !== undefined) continue;
    markContinuedCall(step, callee.status === "completed");
    continued.add(step);
  }
  return continued;
}

/** Returns an undone step on whose effect or result the command may depend. */
export function undoneStepBefore(
  { firstUndone, undoneInCaller }: Pick<RestartPlanContext, "firstUndone" | "undoneInCaller">,
  step: Step,
): Step | undefined {
  return step.issuedAt > (firstUndone?.doneAt ?? Infinity) ? firstUndone : undoneInCaller;
}

/** Returns true for successful work that is in effect, unless another question already decides whether it is kept. */
function isUnconfirmedWork(context: RestartQuestionArgs, step: Step): boolean {
  const name = keepOrRerunStepName(step);
  if (name === undefined || !isStepDone(step) || step.outcome === "undone") return false;
  const isWork = mayOverrideEffect(step) || step.command.type === MessageType.AppendList;
  return isWork && !context.choices.hasAsked(stepSubject(context, step, name));
}

export function keepsAfterUndo(
  context: RestartQuestionArgs & Pick<RestartPlanContext, "cause">,
  step: Step,
  undone: Step,
): boolean {
  const reason = `${stepLabel(step)} followed ${stepLabel(undone)}, which ${undone.isUndoUnknown ? "may have been" : "was"} undone`;
  // Without a failed step, the journal does not show where the error handling began.
  const caveat =
    context.cause.kind === "threw" ? ". If it handled the handler's own error, do not keep it" : "";
  return askOperator(context, step, "after-undo", reason + caveat) === "keep";
}

function decideStep(context: RestartQuestionArgs, cause: CallFailureCause, step: Step): RestartStepFate {
  const { outcome, role, failure, index, command, callee = "" } = step;
  const answer = answerFor(context, step);
  const isAfter = index >= cause.end;
  if (failure?.isTicketUsed === true) return "keep";
  // The handler has acted on this failure.
  if (failure !== undefined && !isAfter && !cause.failed.has(step)) return "keep";
  if (step.isUndoUnknown) {
    const reason = `the undo of ${stepLabel(step)} may or may not have taken effect`;
    if (askOperator(context, step, "undo-unknown", reason) === "rerun") return "repeat";
    return isStepDone(step) ? "keep" : "retry";
  }
  const cancelledAt =
    command.type === MessageType.OneWayCall ? context.history.cancelled.get(callee)?.issuedAt : undefined;
  if (outcome === "undone" || outcome === "no-effect" || (cancelledAt ?? 0) > cause.since)
    return answer === "keep" && isStepDone(step) ? "keep" : "repeat";
  const isRegular = context.choices.takesAll && command.isCleanup !== true;
  const isInQuestion = isAfter && !cause.failed.has(step) && !isRegular && role !== "repeatable";
  const isRerun =
    isInQuestion && keepOrRerunStepName(step) !== undefined && command.type !== MessageType.WriteStream
      ? askOperator(
          context,
          step,
          "after-failure",
          `the handler continued with ${stepLabel(step)} after ${describeEnding(cause)}`,
        ) === "rerun"
      : answer === "rerun" || (isAfter && command.type === MessageType.WriteStream);
  if (isStepDone(step)) return isRerun ? "repeat" : "keep";
  if (!isInQuestion && needsOutcomeCheck(context, step)) {
    const isDone = doubtUnknownOutcome(context, step) === "keep";
    markOutcome(step, isDone ? "done" : "no-effect");
    return isDone ? "keep" : "repeat";
  }
  if (!isInQuestion && doubtRejectedKey(context, step) === "rerun") {
    markOutcome(step, "no-effect");
    return "repeat";
  }
  if (role !== "at-most-once") return "retry";
  return askToRerunAtMostOnceStep(context, step) === "keep" ? "keep" : "retry";
}

export function askToRerunAtMostOnceStep(
  context: RestartQuestionArgs,
  step: Step,
  answers?: RestartQuestion["answers"],
): "keep" | "rerun" {
  const reason = `${stepLabel(step)} must run at most once, and may have taken effect`;
  return askOperator(context, step, "at-most-once", reason, answers);
}

/** Error handling may have reversed kept work. The operator must say that it has not, or which steps it has reversed. */
function* askAboutReversal(
  tables: Tables,
  { choices, history }: RestartQuestionArgs,
  cause: CallFailureCause,
  fates: RestartPlanContext["fates"],
): PausableWork<void> {
  const { row } = history;
  const steps = [...fates].filter(
    ([step]) => mayOverrideEffect(step) && (isStepDone(step) || step.outcome === "unknown"),
  );
  const kept = steps.find(([step, decision]) => step.index < cause.end && decision !== "repeat")?.[0];
  const handling = steps.find(
    ([step, decision]) =>
      step.index >= cause.end &&
      (decision !== "keep" || step.command.isCleanup === true) &&
      !cause.failed.has(step) &&
      step.outcome !== "undone",
  )?.[0];
  const subject = handlerSubject(history, kept?.index ?? 0, "earlier steps");
  // The confirmation is accepted even if it is not needed.
  choices.named(subject);
  if (kept === undefined) return;
  if (choices.given.isRepair === true) requireCompletedFailureHandler(tables, failureHandlerIdOf(row));
  if (operatorOutcomesOf(row)?.some(({ outcome }) => outcome === "undone") === true) return;
  const suspects = [
    handling && stepLabel(handling),
    yield* failureHandlerAction(tables, failureHandlerIdOf(row)),
  ];
  const what = suspects.filter((suspect) => suspect !== undefined).join(" or ");
  if (what !== "") choices.ask(subject, "reversed", `${what} may have reversed an earlier step`, ["keep"]);
}

/** Nobody can say yet whether a failure handler that is in flight reverses a step, and the restart would only start after it. */
function requireCompletedFailureHandler(tables: Tables, id: string | undefined): void {
  const started = id === undefined ? undefined : tables.invocations.get(id);
  const handler = started && newestSuccessor(tables, started);
  if (handler !== undefined && handler.status !== "completed")
    throw new UnsafeRestart(
      `its failure handler ${handler.id} may still reverse an earlier step. Repair again when that has completed`,
    );
}

/** Names the work of a failure handler that may reverse a step. Returns undefined if its complete journal has no such work. */
function* failureHandlerAction(tables: Tables, id: string | undefined): PausableWork<string | undefined> {
  if (id === undefined) return undefined;
  yield ROW_READ_COST;
  const row = tables.invocations.get(id);
  if (row?.status !== "completed" || row.journalLength === 0 || latestRestartId(row) !== undefined)
    return "the failure handler";
  const action = (yield* analyzeJournal(tables, row)).work.find(mayOverrideEffect);
  if (action !== undefined) return `${stepLabel(action)} in the failure handler`;
  // A handler that was killed may have started a step that is not in its journal.
  return row.result?.kind === "value" ? undefined : "the failure handler";
}

function describeEnding({ kind, reason }: CallFailureCause): string {
  return kind === "failed" ? reason : kind === "cancelled" ? "the cancellation" : "its own error";
}

/**
 * Throws if a call that must run again would receive its old result. A workflow's key follows every restart of the workflow. An
 * idempotency key follows only restarts from the failed step, which are the same work.
 */
export function rejectRepeatedKey(tables: Tables, step: Step): void {
  const called = tables.invocations.get(step.callee ?? "");
  if (called === undefined || !(hasIdempotencyKey(step) || isDeduplicatedByKey(called))) return;
  const callee = newestContinuation(tables, called);
  const isWorkflow = callee.target.kind === "run";
  if (callee.result?.kind !== "value" || (isWorkflow && newestSuccessor(tables, callee).id !== callee.id))
    return;
  throw new UnsafeRestart(
    `${stepLabel(step)} cannot run again, because its key refers to ${callee.id}. Restart that invocation from the beginning` +
      (isWorkflow ? " first" : ", and keep this call, which returns its old result"),
  );
}

/**
 * Stops a restart from a chosen command that would receive the result of a compensated workflow. This is a question, because the
 * journal does not show whether the handler derives a new workflow key, for example from a UUID.
 */
export function* askAboutUndoneWorkflows(
  tables: Tables,
  context: RestartQuestionArgs,
  from: number,
): PausableWork<void> {
  const { row, work } = context.history;
  const caller = newestSuccessor(tables, row);
  for (const step of work.slice(from)) {
    yield 1;
    if (step.command.hasUndo !== true || (step.outcome !== "undone" && !step.isUndoUnknown)) continue;
    yield ROW_READ_COST;
    const called = tables.invocations.get(step.callee ?? "");
    if (called?.target.kind !== "run") continue;
    const callee = newestSuccessor(tables, called);
    // An earlier restart of the caller may have compensated the workflow's restart too.
    const isUnused = caller.id === row.id || callee.createdAt > caller.createdAt;
    if (isUnused && callee.id !== newestContinuation(tables, called).id) continue;
    const reason = `${stepLabel(step)} ${step.isUndoUnknown ? "may have been" : "was"} undone, and its key refers to ${callee.id}. Restart that invocation from the beginning first. If the restart uses a new key, keep the call instead`;
    askOperator(context, step, "undone", reason, ["keep"]);
  }
}

/** Returns true if the command leaves a result that may depend on state that the handler read earlier. */
export function* mayDependOnState(tables: Tables, step: Step, depth: number): PausableWork<boolean> {
  const { command, role, outcome, index } = step;
  if (role !== undefined) return outcome === "done" && mayOverrideEffect(step);
  if (command.type !== MessageType.Call || isStepDone(step))
    return index > 0 && !isStateRead(step) && isStepDone(step) && !isCancelStep(step);
  yield ROW_READ_COST;
  const called = tables.invocations.get(step.callee ?? "");
  if (called === undefined || isDeduplicatedByKey(called) || depth > CALL_DEPTH_MAX) return true;
  const callee = newestSuccessor(tables, called);
  if (callFailureOf(callee) === undefined || (callee.journalLength === 0 && callee.attempt > 0)) return true;
  const { work, signals } = yield* analyzeJournal(tables, callee);
  for (const each of work) if (yield* mayDependOnState(tables, each, depth + 1)) return true;
  return signals.length > 0 || inheritsResults(callee.inherited);
}

/** Returns true if an invocation has inherited results that its own journal may not show. */
export function inheritsResults(inherited: RestartInheritance | undefined): boolean {
  const { kept = [], calls = [], state } = inherited ?? {};
  return (
    kept.some(({ identity }) => identity !== CLOCK_IDENTITY && !isCallInputIdentity(identity)) ||
    calls.some((call) => call.isKept === true || inheritsResults(call.inherited)) ||
    (state?.writes?.length ?? 0) > 0
  );
}
