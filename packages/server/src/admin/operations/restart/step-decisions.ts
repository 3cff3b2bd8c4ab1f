/** Decides what a restart from the failed step does with each command, according to docs/reference/restarts.md. */
import { ROW_READ_COST, type RestartInheritance, type Tables, type PausableWork } from "@holdfast/engine";
import { CLOCK_STEP, commandIdentity, MessageType, type RestartQuestion } from "@holdfast/protocol";

import {
  failureOf,
  isIdentifiedByKey,
  newestSuccessor,
  readCommandHistory,
  UnsafeRestart,
  type CommandHistory,
} from "../journal/command-history.ts";
import {
  choiceNameOf,
  hasEffect,
  canReverseEffect,
  isStepDone,
  isStateRead,
  stepLabel,
  isCancelStep,
  type Step,
} from "../journal/journal-step.ts";
import { findFailureCause, type FailureCause } from "./failure-cause.ts";
import type { InputEdit } from "./input-edit.ts";
import type { OperatorChoices } from "./operator-choices.ts";

/** The maximum depth to which a chain of failed calls is followed. */
export const CALL_DEPTH_MAX = 100;
const CLOCK_IDENTITY = commandIdentity({ type: MessageType.Run, completionId: 0, name: CLOCK_STEP });

/** `keep`: its result or failure stands. `retry`: it runs with its old key. `repeat`: it runs with a new key. */
export type StepDecision = "keep" | "retry" | "repeat";

export type RestartPlanOptions = {
  readonly choices: OperatorChoices;
  /** The edit to the input of the outermost invocation. Any nested call may then have a different input. */
  readonly edit?: InputEdit | undefined;
  readonly deployment?: string | undefined;
  readonly depth: number;
};

export type RestartDecisions = RestartPlanOptions & {
  readonly history: CommandHistory;
  readonly cause: FailureCause;
  /** Has no entry for state operations, sleeps and clock reads. */
  readonly fates: ReadonlyMap<Step, StepDecision>;
  /** The commands whose recorded results do not stand. */
  readonly again: ReadonlySet<Step>;
  /** The position of the first such result. The commands that the handler issued before it will be issued again. */
  readonly horizon: number;
  /** True if the SDK can keep commands beyond the copied journal. */
  readonly canKeep: boolean;
  /** True if the restart runs on another deployment than the original did. */
  readonly isRedeployed: boolean;
};

export type QuestionContext = Pick<RestartDecisions, "choices" | "history">;

export function askOperator(
  { choices, history }: QuestionContext,
  step: Step,
  kind: RestartQuestion["kind"],
  reason: string,
  answers: RestartQuestion["answers"] = ["keep", "rerun"],
): "keep" | "rerun" {
  const name = choiceNameOf(step) ?? stepLabel(step);
  return choices.ask({ invocationId: history.row.id, commandIndex: step.index, name }, kind, reason, answers);
}

/** Returns the operator's answer for a command, unless it only follows from `others`. */
function answerFor({ choices, history }: QuestionContext, step: Step): "keep" | "rerun" | undefined {
  const name = choiceNameOf(step);
  if (name === undefined) return undefined;
  const isVoid = step.outcome === "undone" || step.outcome === "no-effect";
  const unasked = isStepDone(step) ? (isVoid ? "keep" : "rerun") : undefined;
  return choices.named({ invocationId: history.row.id, commandIndex: step.index, name }, unasked);
}

export function* decideSteps(
  tables: Tables,
  history: CommandHistory,
  options: RestartPlanOptions,
): PausableWork<RestartDecisions> {
  const { row, work } = history;
  const deployment = options.deployment ?? tables.service(row.target.service)?.deployment ?? "";
  const canKeep = tables.deployments.get(deployment)?.manifest.takesKeptCommands === true;
  const context = { choices: options.choices, history };
  const cause = yield* findFailureCause(history, options.choices.takesAll, (step) =>
    answerFor(context, step),
  );
  const lastAction = work.slice(0, cause.end).findLast(canReverseEffect)?.index ?? 0;
  const fates = new Map<Step, StepDecision>();
  for (const step of work) {
    yield 1;
    if (!hasEffect(step) && choiceNameOf(step) === undefined) continue;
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

function decideStep(context: QuestionContext, cause: FailureCause, step: Step): StepDecision {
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
    isInQuestion && choiceNameOf(step) !== undefined && command.type !== MessageType.WriteStream
      ? askOperator(
          context,
          step,
          "after-failure",
          `the handler continued with ${stepLabel(step)} after ${describeEnding(cause)}`,
        ) === "rerun"
      : answer === "rerun" || (isAfter && command.type === MessageType.WriteStream);
  if (isStepDone(step)) return isRerun ? "repeat" : "keep";
  if (role !== "at-most-once") return "retry";
  return askAboutAtMostOnce(context, step) === "keep" ? "keep" : "retry";
}

export function askAboutAtMostOnce(
  context: QuestionContext,
  step: Step,
  answers?: RestartQuestion["answers"],
): "keep" | "rerun" {
  const reason = `${stepLabel(step)} must run at most once, and may have taken effect. If you know its outcome, use invocations record-outcome`;
  return askOperator(context, step, "at-most-once", reason, answers);
}

/** Error handling may have reversed kept work. The operator must say that it has not, or which steps it has reversed. */
function askAboutReversal(
  { choices, history: { row } }: QuestionContext,
  cause: FailureCause,
  fates: RestartDecisions["fates"],
): void {
  const steps = [...fates].filter(
    ([step]) => canReverseEffect(step) && (isStepDone(step) || step.outcome === "unknown"),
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

function describeEnding({ kind, reason }: FailureCause): string {
  return kind === "failed" ? reason : kind === "cancelled" ? "the cancellation" : "its own error";
}

function rejectRepeatedKey(tables: Tables, step: Step): void {
  const callee = tables.invocations.get(step.callee ?? "");
  if (callee === undefined || !isIdentifiedByKey(callee)) return;
  if (newestSuccessor(tables, callee).result?.kind === "value")
    throw new UnsafeRestart(
      `${stepLabel(step)} cannot run again, because its key refers to ${callee.id}. Restart that invocation without --from`,
    );
}

/** Returns true if the command leaves a result that may depend on state that the handler read earlier. */
export function* isKeptWork(tables: Tables, step: Step, depth: number): PausableWork<boolean> {
  const { command, role, outcome, index } = step;
  if (role !== undefined) return outcome === "done" && canReverseEffect(step);
  if (command.type !== MessageType.Call || isStepDone(step))
    return index > 0 && !isStateRead(step) && isStepDone(step) && !isCancelStep(step);
  yield ROW_READ_COST;
  const called = tables.invocations.get(step.callee ?? "");
  if (called === undefined || isIdentifiedByKey(called) || depth > CALL_DEPTH_MAX) return true;
  const callee = newestSuccessor(tables, called);
  if (failureOf(callee) === undefined || (callee.journalLength === 0 && callee.attempt > 0)) return true;
  const { work, signals } = yield* readCommandHistory(tables, callee);
  for (const each of work) if (yield* isKeptWork(tables, each, depth + 1)) return true;
  return signals.length > 0 || inheritsWork(callee.inherited);
}

/** Returns true if an invocation has inherited results that its own journal may not show. */
export function inheritsWork(inherited: RestartInheritance | undefined): boolean {
  const { kept = [], calls = [], state } = inherited ?? {};
  return (
    kept.some(({ identity }) => identity !== CLOCK_IDENTITY) ||
    calls.some((call) => call.isKept === true || inheritsWork(call.inherited)) ||
    (state?.writes?.length ?? 0) > 0
  );
}
