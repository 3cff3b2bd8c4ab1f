/**
 * Raises a doubt about a step. Each doubt has its own row and name, because the name of a step already means something else:
 * "keep" keeps its failure, or answers another question.
 */
import { inheritedStepKeys } from "@holdfast/engine";
import { MessageType, type RestartQuestion } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { isStepDone, keepOrRerunStepName, stepLabel, type Step } from "../journal/journal-step.ts";
import { handlerOf, type RowContext } from "./plan-rows.ts";

/** The suffixes of the doubts' names. */
const TOPICS = {
  "undo-failed": "failed undo",
  "unknown-outcome": "unknown outcome",
  "reused-key": "reused key",
  "reused-random": "reused random values",
  "outdated-result": "outdated result",
  "computed-input": "computed input",
  unrecognized: "unrecognized",
  "repeated-timeout": "repeated timeout",
  "old-state": "old state",
  "own-write": "own write",
} as const satisfies Partial<Record<RestartQuestion["kind"], string>>;

type Answer = "keep" | "rerun";
type Doubt = {
  readonly kind: keyof typeof TOPICS;
  readonly reason: string;
  /** True if the plan has an alternative. Otherwise, the operator can only confirm the plan. */
  readonly canRerun?: boolean;
  readonly warning?: string | undefined;
};

/** `about` is the name of the wait or state entry, unless `step` has a name. */
export function raiseDoubt(
  { history, choices, depth }: RowContext,
  step: Step,
  doubt: Doubt,
  about = "",
): Answer {
  const { kind, reason, canRerun = false, warning = null } = doubt;
  const stepName = keepOrRerunStepName(step);
  const name = `${stepName ?? truncateForList(about)} (${TOPICS[kind]})`;
  const handler = handlerOf(history);
  const row = {
    name,
    handler,
    selector: `${handler}:${name}`,
    ...(stepName !== undefined && { stepName }),
    depth,
    position: step.index,
    actions: {},
    changes: [],
    questions: [],
  };
  return choices.doubt(
    { invocationId: history.row.id, commandIndex: step.index, name, row },
    { kind, reason, answers: canRerun ? ["keep", "rerun"] : ["keep"], assumed: "keep", warning },
  );
}

/** Like `stepLabel`, but without a callee's key or a command number, which differ between equal cases. */
export function sharedLabel(step: Step): string {
  const { command } = step;
  if ("parameter" in command) return `the call to ${command.service}/${command.handler}`;
  const isNumbered =
    command.type === MessageType.SendSignal || command.type === MessageType.CompleteAwakeable;
  return isNumbered || command.type === MessageType.WriteStream
    ? `the ${keepOrRerunStepName(step) ?? "signal"}`
    : stepLabel(step);
}

/** For a step whose undo had no effect. An operator may have reversed the step since. The CLI has a restart's warning. */
export function doubtFailedUndo(context: RowContext, step: Step): Answer {
  const reason = `the undo of ${sharedLabel(step)} failed. If the step was reversed manually, the restart does not repeat its effect`;
  return raiseDoubt(context, step, { kind: "undo-failed", reason, canRerun: true });
}

/** Returns true if a repair must ask for a step's outcome, because the step must run at most once. */
export function needsOutcomeCheck({ choices }: RowContext, { role, outcome, isUndoUnknown }: Step): boolean {
  return (
    choices.given.isRepair === true && role === "at-most-once" && outcome === "unknown" && !isUndoUnknown
  );
}

export function doubtUnknownOutcome(context: RowContext, step: Step): Answer {
  const reason = `${sharedLabel(step)} must run at most once, and may have taken effect`;
  return raiseDoubt(context, step, { kind: "unknown-outcome", reason, canRerun: true });
}

/** For a step that is not done. A repair asks if a restart has already sent the step's old key, and received a terminal error. */
export function doubtRejectedKey(context: RowContext, step: Step): Answer {
  const { role, outcome, failure, key } = step;
  const isRejected =
    role === "step" && outcome === "unknown" && failure !== undefined && failure.isExhausted !== true;
  const wasSentAgain = isRejected && inheritedStepKeys(context.history.row)?.unknown?.includes(key) === true;
  if (!wasSentAgain || context.choices.given.isRepair !== true) return "keep";
  const reason = `${sharedLabel(step)} may have taken effect, and was rejected when a restart sent its key again. The provider may keep rejecting that key`;
  return raiseDoubt(context, step, { kind: "reused-key", reason, canRerun: true });
}

/** For a step that followed an undone step, and would run with its old key. */
export function doubtReusedKey(context: RowContext, step: Step): Answer {
  const reason = `${sharedLabel(step)} may have taken effect, and followed an undone step. If the undo also removed its effect, the provider may skip a request with the same key`;
  return raiseDoubt(context, step, { kind: "reused-key", reason, canRerun: true });
}

/**
 * For kept work that followed a result that changes. A caught failure cannot run again without changing the handler's path. A
 * repeatable step is kept only if later work is recognized by its order, which a new result could change.
 */
export function doubtOutdatedResult(
  context: RowContext,
  step: Step,
  changed = "a step that runs again",
): Answer {
  const reason = `${sharedLabel(step)} is kept, although it followed ${changed}`;
  const canRerun = isStepDone(step) && step.role !== "repeatable";
  return raiseDoubt(context, step, { kind: "outdated-result", reason, canRerun });
}

/** For a command that runs twice if the restart does not recognize it. `clause` follows the command's label. */
export function doubtRecognition(
  context: RowContext,
  step: Step,
  kind: "computed-input" | "unrecognized",
  clause: string,
): void {
  const [reason, warning] = [`${sharedLabel(step)} ${clause}`, `${stepLabel(step)} ${clause}`];
  raiseDoubt(context, step, { kind, reason, warning });
}
