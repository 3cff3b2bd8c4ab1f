/** What is known about the effect of a step. See docs/reference/restarts.md. */
import type { Failure } from "./wire/message.ts";

export type StepEffectOutcome = "no-effect" | "unknown" | "done" | "undone";
/** The outcomes that an operator can record. The position of an outcome is its stored code, so only append to this list. */
export const MANUAL_STEP_OUTCOMES = ["no-effect", "done", "undone"] as const;
export type ManualStepOutcome = (typeof MANUAL_STEP_OUTCOMES)[number];
export type FailedStepOutcome = Extract<StepEffectOutcome, "no-effect" | "unknown">;

/**
 * The key of a failed step's metadata that contains its `FailedStepOutcome`. The failure of a call has "unknown" if the callee
 * continues, has discarded undos, or has a step or call without an undo whose outcome is unknown.
 */
export const STEP_OUTCOME_KEY = "holdfast.outcome";
/**
 * The key of a failed step's metadata that is present if the step must be undone: it may have timed out, it lost a race, or its
 * outcome is unknown and it has `undoIfUnknown`. Older SDKs read the same key, so they replay the same undo steps.
 */
export const STEP_NEEDS_UNDO_KEY = "holdfast.may-have-happened";
/** The key of a failed invocation's metadata that names a step whose outcome is unknown, and whose undo did not run or could not decide. */
export const SKIPPED_UNDO_KEY = "holdfast.skipped-undo";
/** The error code after which a transaction takes a new ticket. */
export const TICKET_USED_CODE = "transaction-ticket-used";
/** The message of that error. Older SDKs compare it on replay, so it must never change. */
export const TICKET_USED_MESSAGE = "the ticket of this transaction is used up, so it takes a new one";

function metadataValue({ metadata }: Failure, key: string): string | undefined {
  return metadata?.find(([other]) => other === key)?.[1];
}

/** Returns false for older SDKs and Restate's SDKs. Their failures do not show whether an earlier execution was interrupted. */
export function failureHasStepOutcome(failure: Failure): boolean {
  return metadataValue(failure, STEP_OUTCOME_KEY) !== undefined;
}

export function stepOutcomeOfFailure(failure: Failure): FailedStepOutcome {
  const recorded = metadataValue(failure, STEP_OUTCOME_KEY);
  if (recorded !== undefined) return recorded === "no-effect" ? recorded : "unknown";
  // Only Holdfast's SDKs record the name of the error.
  const name = metadataValue(failure, "holdfast.name");
  const isRetried = isStepExhausted(failure) || metadataValue(failure, "holdfast.retried") !== undefined;
  return name === undefined || isRetried || wasStepAborted(failure) ? "unknown" : "no-effect";
}

export function isStepExhausted(failure: Failure): boolean {
  return metadataValue(failure, "holdfast.name") === "StepExhausted";
}

export function wasStepAborted(failure: Failure): boolean {
  return metadataValue(failure, STEP_NEEDS_UNDO_KEY) !== undefined;
}

/** Returns true if a transaction failed only because it needs a new ticket. Older SDKs recorded no error code. */
export function isTransactionTicketUsed(failure: Failure): boolean {
  return failureHasStepOutcome(failure)
    ? metadataValue(failure, "holdfast.code") === TICKET_USED_CODE
    : failure.message === TICKET_USED_MESSAGE;
}

/** Returns the names of the steps that may have taken effect, and were not undone. */
export function readSkippedUndos({ metadata = [] }: Pick<Failure, "metadata">): string[] {
  return metadata.filter(([key]) => key === SKIPPED_UNDO_KEY).map(([, name]) => name);
}

/** Formats the outcome of a journal entry, such as "no effect" or "done (recorded by an operator)". */
export function formatStepOutcome(entry: {
  readonly outcome?: StepEffectOutcome;
  readonly isOutcomeRecorded?: true;
}): string {
  const { outcome = "", isOutcomeRecorded = false } = entry;
  return outcome.replace("-", " ") + (isOutcomeRecorded ? " (recorded by an operator)" : "");
}
