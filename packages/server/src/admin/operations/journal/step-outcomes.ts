/** Determines the outcome of each step from its result, its undo steps and the operator's records. */
import { inheritedStepKeys, operatorOutcomesOf, type Invocation, type PausableWork } from "@holdfast/engine";
import {
  MessageType,
  TICKET_PREFIX,
  UNDO_PREFIX,
  type RunCommand,
  type StepEffectOutcome,
  stepIdempotencyKey,
} from "@holdfast/protocol";

import { journalScanCost } from "./cooperative-work.ts";
import { hasStepSucceeded, type Step } from "./journal-step.ts";
import { attemptsPastReplay } from "./step-executions.ts";

type RunStep = Step & { readonly command: RunCommand };

/** Sets the outcome fields and `ticket` of `steps`. The trailing undo steps begin at the index `workLength`. */
export function* annotateStepOutcomes(
  row: Readonly<Invocation>,
  steps: readonly Step[],
  workLength: number,
): PausableWork<void> {
  const runs = steps.filter((step): step is RunStep => step.command.type === MessageType.Run);
  const unknownKeys = new Set(inheritedStepKeys(row)?.unknown);
  const isUnstartedRestart =
    row.inherited !== undefined && row.status === "completed" && attemptsPastReplay(row) === 0;
  for (const step of runs)
    step.outcome =
      isUnstartedRestart && isUntried(row, step) ? "no-effect" : outcomeOfResult(step, unknownKeys);
  for (const { command, outcome, value } of operatorOutcomesOf(row) ?? []) {
    const step = steps[command];
    if (step === undefined) continue;
    [step.outcome, step.isRecorded] = [outcome, true];
    if (value !== undefined) step.recordedValue = Buffer.from(value, "base64");
  }
  linkTickets(runs);
  yield journalScanCost(runs);
  // The undo of a transaction consists of a ticket and a step, and repeats both if the ticket is lost. The last one decides.
  const linked = new Map(runs.map((undo) => [undo.command.undoes, undo]));
  for (const step of runs) {
    const undo = linked.get(step.command.completionId);
    if (undo !== undefined) applyUndo(step, outcomeOfUndo(undo, step));
  }
  yield journalScanCost(runs);
  matchByName(runs, workLength, row.restateVersion > 0);
  yield journalScanCost(steps);
  applyCompensatingCalls(steps);
}

/**
 * Returns true for a copied step without a result that the restart gave a new key. A step that an earlier run may have left
 * half done keeps its old key.
 */
function isUntried({ id }: Readonly<Invocation>, { attempt, doneAt, key, command }: RunStep): boolean {
  return attempt === 0 && doneAt === Infinity && key === stepIdempotencyKey(id, command.completionId);
}

/** A compensating callee that failed may have done a part of its work, and an operator can restart it. */
function applyCompensatingCalls(steps: readonly Step[]): void {
  const calls = new Map<number | undefined, Step>();
  for (const step of steps) {
    const { command } = step;
    if (command.type === MessageType.Call) calls.set(command.completionId, step);
    const original = calls.get(command.undoes);
    if (original !== undefined) applyUndo(original, hasStepSucceeded(step) ? "done" : "unknown");
  }
}

function outcomeOfResult(step: RunStep, unknownKeys: ReadonlySet<string>): StepEffectOutcome {
  const { failure, doneAt, isLate, key } = step;
  if (failure === undefined) return doneAt < Infinity ? "done" : "unknown";
  if (failure.isTicketUsed) return "no-effect";
  return unknownKeys.has(key) || (isLate && !failure.hasRecordedOutcome) ? "unknown" : failure.outcome;
}

function outcomeOfUndo(undo: RunStep, step: RunStep): StepEffectOutcome | undefined {
  if (undo.role === "undo-ticket") return "no-effect";
  // An older SDK skipped the undo function if the step's failure arrived in the meantime, and did not record that.
  const mayBeSkipped = undo.command.role === undefined && !undo.isRecorded && !wasDueForUndo(step);
  return mayBeSkipped && undo.outcome === "done" ? "unknown" : undo.outcome;
}

function applyUndo(step: Step, undo: StepEffectOutcome | undefined): void {
  if (step.isRecorded || step.outcome === "no-effect") return;
  step.undoFailed = undo !== "done";
  step.isUndoUnknown = undo === "unknown";
  if (undo === "done") step.outcome = "undone";
  if (undo === "unknown") step.outcome = "unknown";
}

/** Older journals and those of Restate's SDKs do not link an undo step to its step. They only name it "undo NAME". */
function matchByName(runs: readonly RunStep[], workLength: number, isRestate: boolean): void {
  const unlinked = runs.filter(({ role, command }) => role === "undo" && command.undoes === undefined);
  if (unlinked.length === 0) return;
  const namesakes = Map.groupBy(runs, ({ command }) => UNDO_PREFIX + (command.name ?? ""));
  for (const [name, group] of Map.groupBy(unlinked, ({ command }) => command.name ?? "")) {
    const undos = group.filter(({ failure }) => failure?.isTicketUsed !== true);
    const last = undos.at(-1);
    if (last === undefined) continue;
    let steps = (namesakes.get(name) ?? []).filter(
      (step) => step.index < last.index && step.outcome !== "no-effect",
    );
    // These undo steps predate `hasNoUndo`, so they can be the SDK's, which left most failed steps alone.
    if (
      steps.length > undos.length &&
      !isRestate &&
      last.command.hasNoUndo !== true &&
      steps.some(wasDueForUndo)
    )
      steps = steps.filter(wasDueForUndo);
    const areAllUndone =
      undos.length >= steps.length &&
      undos.every(({ outcome, index }) => outcome === "done" && index >= workLength);
    const isNoneUndone = undos.every(({ outcome }) => outcome === "no-effect");
    for (const step of steps)
      if (step.outcome !== "undone")
        applyUndo(step, areAllUndone ? "done" : isNoneUndone ? "no-effect" : "unknown");
  }
}

/** Older SDKs undid a failed step only if it had timed out. */
function wasDueForUndo({ failure }: Step): boolean {
  return failure === undefined || failure.mayHaveHappened;
}

/** Concurrent transactions with the same name continue in the order in which they receive their tickets. */
function linkTickets(runs: readonly RunStep[]): void {
  const issued = runs.filter(({ role, outcome }) => role === "ticket" && outcome === "done");
  if (issued.length === 0) return;
  issued.sort((a, b) => b.doneAt - a.doneAt);
  const unused = Map.groupBy(issued, ({ command }) => command.name);
  for (const step of runs) {
    const { name = "", role = "transaction" } = step.command;
    const tickets = role === "transaction" ? unused.get(TICKET_PREFIX + name) : undefined;
    const ticket = tickets?.at(-1);
    if (ticket === undefined || ticket.index > step.index) continue;
    [step.role, step.ticket] = ["transaction", ticket];
    tickets?.pop();
  }
}
