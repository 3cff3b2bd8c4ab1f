/** Describes steps as rows of a plan's table. */
import type { PausableWork } from "@holdfast/engine";
import {
  MessageType,
  type RestartRow,
  type RestartRowAction,
  type RestartRowOutcome,
} from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import type { JournalAnalysis } from "../journal/command-history.ts";
import { isStepDone, keepOrRerunStepName, mayOverrideEffect, type Step } from "../journal/journal-step.ts";
import { findRestartFailureCause, type CallFailureCause } from "./failure-cause.ts";
import type { RestartAnswers, RestartQuestionCommand } from "./operator-choices.ts";

export type RowContext = {
  readonly history: JournalAnalysis;
  readonly choices: RestartAnswers;
  readonly depth: number;
};

/** Up to this many steps with the same name get separate rows. */
const NAMESAKES_MAX = 10;

/** The outcomes that rows show instead of `Step.outcome`. A step that a request declares undone must not change its selector. */
const rowOutcomes = new WeakMap<Step, RestartRowOutcome>();
const nameCounts = new WeakMap<JournalAnalysis, ReadonlyMap<string | undefined, number>>();
const recordedCauses = new WeakMap<JournalAnalysis, CallFailureCause>();

/** Finds the failure that separates the rows. It ignores the operator's choices, so that a choice changes no selector. */
export function* locateFailureForRows(history: JournalAnalysis): PausableWork<void> {
  recordedCauses.set(history, yield* findRestartFailureCause(history, false, () => undefined));
}

function followsFailure(step: Step, cause: CallFailureCause | undefined): boolean {
  return cause !== undefined && step.index >= cause.end && !cause.failed.has(step);
}

export function handlerOf({ row: { target } }: JournalAnalysis): string {
  return `${target.service}/${target.handler}`;
}

function outcomeOf(step: Step): RestartRowOutcome {
  const recorded = rowOutcomes.get(step);
  if (recorded !== undefined) return recorded;
  if (step.isUndoUnknown) return "undo-unknown";
  if (step.undoFailed) return "undo-failed";
  if (step.outcome === "no-effect" && step.doneAt === Infinity && !step.isRecorded) return "unfinished";
  if (step.outcome !== undefined) return step.outcome === "no-effect" ? "failed" : step.outcome;
  return isStepDone(step) ? "done" : step.failure === undefined ? "unfinished" : "failed";
}

function waitName({ command }: Step): string | undefined {
  if (command.type === MessageType.Sleep) return command.name ?? "sleep";
  if (command.type === MessageType.GetPromise) return `wait for promise ${command.key}`;
  if (command.type === MessageType.CompletePromise) return `complete promise ${command.key}`;
  if (command.type === MessageType.RequestEvent) return `wait for event ${command.event}`;
  if (command.type === MessageType.AttachInvocation) return "wait for an invocation";
  return command.type === MessageType.Reschedule ? "reschedule" : undefined;
}

function hasOwnRow(history: JournalAnalysis, name: string): boolean {
  if (!nameCounts.has(history)) {
    const counts = new Map<string | undefined, number>();
    for (const each of history.work.map(keepOrRerunStepName)) counts.set(each, (counts.get(each) ?? 0) + 1);
    nameCounts.set(history, counts);
  }
  const count = nameCounts.get(history)?.get(name) ?? 0;
  return count > 1 && count <= NAMESAKES_MAX;
}

export function stepSubject(
  { history, choices, depth }: RowContext,
  step: Step,
  name: string,
): Required<RestartQuestionCommand> {
  const { id } = history.row;
  const handler = handlerOf(history);
  const isAfterFailure = followsFailure(step, recordedCauses.get(history));
  const outcome = outcomeOf(step);
  const row = {
    name,
    handler,
    selector: `${handler}:${name}:${outcome}${isAfterFailure ? ":after-failure" : ""}`,
    ...(isAfterFailure && { isAfterFailure }),
    ...(id === choices.rootId && hasOwnRow(history, name) && { commandIndex: step.index }),
    depth,
    position: step.index,
    outcome,
    ...(step.failure &&
      !isStepDone(step) &&
      outcome !== "done" && { failure: truncateForList(step.failure.redactedMessage) }),
    actions: {},
    changes: [],
    questions: [],
  };
  return { invocationId: id, commandIndex: step.index, name, row };
}

/** Returns the subject of a question that concerns a handler but no single step, such as a state entry. */
export function handlerSubject(
  history: JournalAnalysis,
  commandIndex: number,
  name: string,
): RestartQuestionCommand {
  const handler = handlerOf(history);
  const row = { name, handler, selector: `${handler}:${name}`, depth: 0, position: commandIndex };
  return {
    invocationId: history.row.id,
    commandIndex,
    name,
    row: { ...row, actions: {}, changes: [], questions: [] },
  };
}

/** Separates a failed call whose callee has continued from the calls that remain failed, because their choices differ. */
export function markContinuedCall(step: Step, hasSucceeded: boolean): void {
  rowOutcomes.set(step, hasSucceeded ? "done" : "unfinished");
}

export function canBeUndone(step: Step): boolean {
  const isInEffect = step.outcome === undefined ? isStepDone(step) : step.outcome !== "no-effect";
  return isInEffect && mayOverrideEffect(step) && step.outcome !== "undone";
}

/** Applies the request's `undone` to a step of the analysis, which belongs to one plan. */
export function applyDeclaredUndo(context: RowContext, step: Step): void {
  const name = keepOrRerunStepName(step);
  if (name === undefined || !context.choices.isUndone(stepSubject(context, step, name))) return;
  if (canBeUndone(step)) markUndone(step);
}

/** Has the effect of `record-outcome` without a value, for one plan. */
export function markOutcome(step: Step, outcome: "done" | "no-effect"): void {
  rowOutcomes.set(step, outcomeOf(step));
  step.outcome = outcome;
}

export function markUndone(step: Step): void {
  rowOutcomes.set(step, outcomeOf(step));
  [step.outcome, step.isUndoUnknown, step.undoFailed] = ["undone", false, false];
}

/** Returns the lists of a request that would change what happens to a step without a question. */
function changesOf(step: Step, action: RestartRowAction): RestartRow["changes"] {
  const undone = canBeUndone(step) ? (["undone"] as const) : [];
  if (action === "keep") return ["repeatSteps", ...undone];
  if (action === "keep-failure") return ["rerun", ...undone];
  return step.failure === undefined || action === "if-reached" ? undone : ["keep", ...undone];
}

/** Adds a row for each step, call and wait. `cause` is set for a restart from the failed step, whose rows can be changed. */
export function* addPlanRows(
  context: RowContext & { readonly cause?: CallFailureCause },
  fateOf: (step: Step) => "keep" | "retry" | "repeat" | "replace",
  followsUndo?: (step: Step) => boolean,
): PausableWork<void> {
  const { history, choices, cause } = context;
  for (const step of history.work) {
    yield 1;
    const choiceName = keepOrRerunStepName(step);
    const name = choiceName ?? waitName(step);
    if (name === undefined || step.failure?.isTicketUsed === true) continue;
    const subject = stepSubject(context, step, choiceName ?? truncateForList(name));
    let action: RestartRowAction = fateOf(step);
    if (action === "keep") action = step.failure === undefined || isStepDone(step) ? "keep" : "keep-failure";
    else if (followsFailure(step, cause)) action = "if-reached";
    else if (action === "retry" && step.role === undefined) action = "resume";
    if (action !== "keep" && action !== "keep-failure" && action !== "if-reached")
      choices.runsRecordedWork = true;
    const { selector: _, ...fixed } = subject.row;
    const canChange = cause !== undefined && choiceName !== undefined && !choices.hasAsked(subject);
    const keepsKey = fateOf(step) === "retry" && step.role !== undefined && step.command.isCleanup !== true;
    // A repair has asked about the key instead.
    const reusesKeyAfterUndo =
      keepsKey && canBeUndone(step) && followsUndo?.(step) === true && choices.given.isRepair !== true;
    choices.table.addRow({
      ...(choiceName === undefined ? fixed : subject.row),
      actions: { [action]: 1 },
      changes: canChange ? changesOf(step, action) : reusesKeyAfterUndo ? ["undone"] : [],
      ...(reusesKeyAfterUndo && { reusesKeyAfterUndo }),
    });
  }
}
