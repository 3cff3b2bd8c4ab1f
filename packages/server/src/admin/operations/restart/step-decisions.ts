/** Decides what a restart from the failed step does with each command, according to docs/reference/restarts.md. */
import { ROW_READ_COST, type RestartInheritance, type Tables, type PausableWork } from "@holdfast/engine";
import { CLOCK_STEP_NAME, commandIdentity, MessageType, type RestartQuestion } from "@holdfast/protocol";

import {
  callFailureOf,
  isDeduplicatedByKey,
  newestSuccessor,
  analyzeJournal,
  UnsafeRestart,
  type JournalAnalysis,
} from "../journal/command-history.ts";
import {
  keepOrRerunStepName,
  stepHasSideEffect,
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
  /** True if the SDK can keep commands beyond the copied journal. */
  readonly canKeep: boolean;
  /** True if the restart runs on another deployment than the original did. */
  readonly isRedeployed: boolean;
};

export type RestartQuestionArgs = Pick<RestartPlanContext, "choices" | "history">;

export function askOperator(
  { choices, history }: RestartQuestionArgs,
  step: Step,
  kind: RestartQuestion["kind"],
  reason: string,
  answers: RestartQuestion["answers"] = ["keep", "rerun"],
): "keep" | "rerun" {
  const name = keepOrRerunStepName(step) ?? stepLabel(step);
  return choices.ask({ invocationId: history.row.id, commandIndex: step.index, name }, kind, reason, answers);
}

/** Returns the operator's answer for a command, unless it only follows from `others`. */
function answerFor({ choices, history }: RestartQuestionArgs, step: Step): "keep" | "rerun" | undefined {
  const name = keepOrRerunStepName(step);
  if (name === undefined) return undefined;
  const isVoid = step.outcome === "undone" || step.outcome === "no-effect";
  const unasked = isStepDone(step) ? (isVoid ? "keep" : "rerun") : undefined;
  return choices.named({ invocationId: history.row.id, commandIndex: step.index, name }, unasked);
}

export function* decideRestartSteps(
  tables: Tables,
  history: JournalAnalysis,
  options: RestartPlanOptions,
): PausableWork<RestartPlanContext> {
  const { row, work } = history;
  const deployment = options.deployment ?? tables.service(row.target.service)?.deployment ?? "";
  const canKeep = tables.deployments.get(deployment)?.manifest.takesKeptCommands === true;
  const context = { choices: options.choices, history };
  const cause = yield* findRestartFailureCause(history, options.choices.takesAll, (step) =>
    answerFor(context, step),
  );
  const lastAction = work.slice(0, cause.end).findLast(mayOverrideEffect)?.index ?? 0;
  const fates = new Map<Step, RestartStepFate>();
  for (const step of work) {
    yield 1;
    if (!stepHasSideEffect(step) && keepOrRerunStepName(step) === undefined) continue;
    let decision = decideStep(context, cause, step);
    // The handler may have thrown because of what these steps returned.
    const isSuspect = step.role === "repeatable" && cause.kind === "threw" && step.index > lastAction;
    if (decision === "keep" && isSuspect && answerFor(context, step) !== "keep") decision = "retry";
    if (decision === "repeat" && step.callee !== undefined) rejectRepeatedKey(tables, step);
    fates.set(step, decision);
    if (step.ticket !== undefined && decision === "repeat") fates.set(step.ticket, decision);
  }
  askAboutReversal(context, cause, fates);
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
  return { ...options, history, cause, fates, again, horizon, canKeep, isRedeployed };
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
  if (role !== "at-most-once") return "retry";
  return askToRerunAtMostOnceStep(context, step) === "keep" ? "keep" : "retry";
}

export function askToRerunAtMostOnceStep(
  context: RestartQuestionArgs,
  step: Step,
  answers?: RestartQuestion["answers"],
): "keep" | "rerun" {
  const reason = `${stepLabel(step)} must run at most once, and may have taken effect. If you know its outcome, use invocations record-outcome`;
  return askOperator(context, step, "at-most-once", reason, answers);
}

/** Error handling may have reversed kept work. The operator must say that it has not, or which steps it has reversed. */
function askAboutReversal(
  { choices, history: { row } }: RestartQuestionArgs,
  cause: CallFailureCause,
  fates: RestartPlanContext["fates"],
): void {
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
  const subject = { invocationId: row.id, commandIndex: kept?.index ?? 0, name: "earlier steps" };
  const isAnswered =
    choices.named(subject) === "keep" ||
    row.extras?.outcomes?.some(({ outcome }) => outcome === "undone") === true;
  const what =
    handling === undefined ? row.extras?.failureHandler && "the failure handler" : stepLabel(handling);
  if (kept === undefined || what === undefined || isAnswered) return;
  const reason = `${what} may have reversed ${stepLabel(kept)} or another step that the restart relies on. If so, run: holdfast invocations record-outcome ${row.id} STEP undone`;
  choices.ask(subject, "reversed", reason, ["keep"]);
}

function describeEnding({ kind, reason }: CallFailureCause): string {
  return kind === "failed" ? reason : kind === "cancelled" ? "the cancellation" : "its own error";
}

function rejectRepeatedKey(tables: Tables, step: Step): void {
  const callee = tables.invocations.get(step.callee ?? "");
  if (callee === undefined || !isDeduplicatedByKey(callee)) return;
  if (newestSuccessor(tables, callee).result?.kind === "value")
    throw new UnsafeRestart(
      `${stepLabel(step)} cannot run again, because its key refers to ${callee.id}. Restart that invocation without --from`,
    );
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
    kept.some(({ identity }) => identity !== CLOCK_IDENTITY) ||
    calls.some((call) => call.isKept === true || inheritsResults(call.inherited)) ||
    (state?.writes?.length ?? 0) > 0
  );
}
