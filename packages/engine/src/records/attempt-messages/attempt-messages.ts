/**
 * Applies the messages of an attempt: commands, proposed step results, and the message that ends the attempt.
 *
 * The whole record is rejected unless it comes from the running attempt, so an abandoned attempt cannot append to the
 * journal. A command that cannot be applied fails the attempt. The messages after it are dropped, and those before it are
 * kept.
 */
import {
  decodeMessage,
  ErrorBehavior,
  type ErrorMessage,
  getCompletionId,
  INCOMPATIBLE_ERROR_CODE,
  JOURNAL_MISMATCH_CODE,
  type ProtocolMessage,
  MessageType,
  messageTypeName,
  type ProposeSchemaNoteMessage,
  PROTOCOL_VIOLATION_CODE,
  ProtocolError,
  type ProtocolErrorReason,
  type Result,
  SCHEMA_SIGNAL_INDEX,
  type SuspensionMessage,
  UNSTORED_RESULT_CODE,
} from "@holdfast/protocol";

import type { ApplyOutcome } from "../../effect.ts";
import type { AttemptMessagesRecord, SessionMessage } from "../../log-record.ts";
import type { AwaitedIds, Invocation, JournalEntry } from "../../rows.ts";
import { pendingCancel } from "../../rules/calls/pending-cancels-and-kills.ts";
import type { ApplyContext, Rejection } from "../../rules/core/apply-context.ts";
import { rejectStaleAttempt } from "../../rules/core/rejections.ts";
import { storeComputedTags } from "../../rules/core/tags.ts";
import { recordTimePlus } from "../../rules/core/timers.ts";
import { needlessSuspensionText } from "../../rules/core/versioned-error-texts.ts";
import { recordBreakerResponse } from "../../rules/deployments/circuit-breaker.ts";
import { uncountStalledOnRelease, countStalledOnRelease } from "../../rules/deployments/release-outcomes.ts";
import { EVENT_UNCONFIRMED } from "../../rules/events/undone-events.ts";
import {
  journalLimitsDuringCleanup,
  exceedsJournalLimits,
  journalLimits,
  journalFullError,
  mayJournalBeFull,
  pendingStepNames,
  withJournalMargin,
} from "../../rules/journal/journal-limits.ts";
import {
  appendNotification,
  hasAwaitedNotification,
  hasJournalGrown,
  recordStepResult,
  markSignalInRow,
} from "../../rules/journal/journal.ts";
import {
  failAttempt,
  resetFailureCounts,
  scheduleBackoffResume,
  suspendInvocation,
} from "../../rules/lifecycle/attempt-end.ts";
import { completeInvocation } from "../../rules/lifecycle/completion.ts";
import { failInvalidBatchedEvents } from "../../rules/lifecycle/invalid-events.ts";
import { killAheadOfPropagation } from "../../rules/lifecycle/kill-tree.ts";
import { recordDiscard } from "../../rules/lifecycle/record-ending.ts";
import { isInvalidKeyRejection } from "../../rules/lifecycle/submit.ts";
import { closeStepOutput } from "../../rules/streams/streams.ts";
import { isBehaviorOn } from "../../versions.ts";
import { storeCommitQuestion } from "../commit-questions.ts";
import { applyCommand } from "./apply-command.ts";
import type { CommandContext } from "./command-context.ts";
import { writeStepOutput } from "./stream.ts";

const OK: ApplyOutcome = { ok: true };

type RecordContext = CommandContext & {
  readonly messages: readonly SessionMessage[];
  /** True if this record appended a step result to a journal that is over its limits. */
  hasOverfilled: boolean;
};

export function applyAttemptMessages(context: ApplyContext, record: AttemptMessagesRecord): ApplyOutcome {
  const known = context.tables.invocations.get(record.id);
  if (known === undefined || known.status !== "running" || known.attempt !== record.attempt) {
    return rejectStaleAttempt(record.id, record.attempt);
  }
  // A descendant of a killed invocation must not record anything, even if no slice has reached it yet.
  if (pendingCancel(context.tables, known) === "kill") {
    killAheadOfPropagation(context, known);
    return OK;
  }
  const row = context.tables.invocations.edit(record.id);
  applyMessages(context, row, record);
  recordBreakerResponse(
    context,
    row.deployment ?? "",
    row.status !== "running" || row.attempt !== record.attempt,
  );
  return OK;
}

function applyMessages(context: ApplyContext, row: Invocation, record: AttemptMessagesRecord): void {
  const { messages, childIds: ids } = record;
  const attempt: RecordContext = {
    context,
    row,
    ids,
    nextId: 0,
    entry: undefined,
    messages,
    hasOverfilled: false,
  };
  for (let index = 0; index < messages.length; index++) {
    const rejection = applyMessage(attempt, messages[index] as SessionMessage);
    if (rejection !== undefined) {
      rejectMessage(context, row, rejection);
      return;
    }
    // Stop if the message has ended its own attempt, either directly or through a change that propagated to this invocation.
    if (row.status !== "running" || row.attempt !== record.attempt) return;
  }
  if (attempt.hasOverfilled && pendingStepNames(row).length === 0)
    rejectMessage(context, row, journalFullError(context.tables.settings, row));
}

function applyMessage(attempt: RecordContext, sent: SessionMessage): Rejection | undefined {
  const { context, row } = attempt;
  const message = sent.message ?? decode(sent);
  if ("code" in message && !("type" in message)) return message;
  switch (message.type) {
    case MessageType.ProposeRunCompletion:
      return proposeRunResult(attempt, message.completionId, message.result);
    case MessageType.ProposeSchemaNote:
      return recordSchemaNote(context, row, message);
    case MessageType.SetTags:
      storeComputedTags(context.tables, row, message.tags);
      return undefined;
    case MessageType.StepOutput:
      return writeStepOutput(attempt, message);
    case MessageType.StepStopped:
      closeStepOutput(context, row, "stopped", message.completionId);
      return undefined;
    case MessageType.RunAttemptFailed: {
      const operation = row.open.get(message.completionId);
      if (operation === undefined) return undefined;
      if (operation.kind !== "run") return rejectUnknownStep(message.completionId, operation.kind);
      closeStepOutput(context, row, "withdrawn", message.completionId);
      countStalledOnRelease(context, row);
      row.open.set(message.completionId, {
        ...operation,
        failures: message.failures,
        lastFailure: message.failure.message,
        nextTryAt: recordTimePlus(context, message.nextDelayMs),
      });
      row.modifiedAt = context.at;
      return undefined;
    }
    case MessageType.Suspension:
      if (
        attempt.hasOverfilled ||
        (exceedsJournalLimits(context.tables.settings, row) && pendingStepNames(row).length > 0)
      )
        return journalFullError(context.tables.settings, row);
      return suspendOn(context, row, message);
    case MessageType.Error:
      if (hasFailedInvalidEvents(attempt, message)) return undefined;
      storeCommitQuestion(context.tables, row, message);
      failAttempt(context, row, {
        ...classifyFailure(context, message.code),
        message: message.message,
        stacktrace: message.stacktrace,
        relatedCommandIndex: message.relatedCommandIndex ?? -1,
        relatedCommandName: message.relatedCommandName ?? "",
        behavior: message.behavior,
        retryDelayMs: message.nextRetryDelayMs ?? -1,
        counted: true,
        awaiting: message.awaiting,
        sawCancel: message.sawCancel === true,
      });
      return undefined;
    case MessageType.End:
      completeInvocation(context, row, row.output ?? { kind: "void" });
      return undefined;
    default:
      return applyCommandMessage(attempt, sent, message);
  }
}

/** The proposer provides the IDs for the invalid events as JSON. An earlier release did not. */
function hasFailedInvalidEvents(
  { context, row, ids, nextId }: RecordContext,
  { invalidEvents }: ErrorMessage,
): boolean {
  if (invalidEvents === undefined) return false;
  return failInvalidBatchedEvents(context, row, invalidEvents, JSON.parse(ids[nextId] ?? "[]") as string[]);
}

/** Omits the message type, so that the row in memory equals the row read back from a checkpoint. */
function toAwaitingSet({ completions, signals, namedSignals }: SuspensionMessage): AwaitedIds {
  return { completions, signals, namedSignals };
}

/**
 * Decodes a message. The proposer has already decoded the message once, so decoding should not fail. If it does fail, every
 * replay rejects the message in the same way.
 */
function decode({ type, body }: SessionMessage): ProtocolMessage | Rejection {
  try {
    return decodeMessage(type, body);
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return unreadable(type, error.reason);
  }
}

/**
 * Builds the rejection for a message that cannot be decoded. It uses the stable `reason` instead of the error text, which
 * can change between versions, because stored data must be the same in every replay.
 */
function unreadable(type: number, reason: ProtocolErrorReason): Rejection {
  return { code: "protocol-violation", message: `${messageTypeName(type)} cannot be read: ${reason}` };
}

function suspendOn(
  context: ApplyContext,
  row: Invocation,
  message: SuspensionMessage,
): Rejection | undefined {
  const awaiting = toAwaitingSet(message);
  const { completions, signals, namedSignals } = awaiting;
  if (completions.length + signals.length + namedSignals.length === 0) {
    // With nothing to wait for, the invocation would never wake. The codec also rejects this message, so return the same
    // rejection that a replay would produce.
    return unreadable(MessageType.Suspension, "field-missing");
  }
  if (hasAwaitedNotification(row, awaiting) && !hasJournalGrown(context.tables, row)) {
    // The next attempt would start with the same journal and suspend in the same way, in an endless busy loop.
    return { code: "protocol-violation", message: needlessSuspensionText(context.tables.settings) };
  }
  suspendInvocation(context, row, awaiting);
  if (
    message.isProvisional === true &&
    row.status === "suspended" &&
    context.tables.hasBehavior("provisionalSuspensionTimer")
  )
    scheduleBackoffResume(context, row, message.isBlocked === true);
  return undefined;
}

function applyCommandMessage(
  attempt: RecordContext,
  sent: SessionMessage,
  message: ProtocolMessage,
): Rejection | undefined {
  const { context, row } = attempt;
  const tooLong = rejectLongJournal(attempt, sent.body, message);
  if (tooLong !== undefined) return tooLong;
  attempt.entry = {
    type: sent.type,
    body: sent.body,
    at: context.at,
    attempt: row.attempt,
    deployment: row.deployment ?? "",
    cause: "",
  };
  return applyCommand(attempt, message);
}

/**
 * Records the result of a step. A duplicate proposal is acknowledged again but not recorded. A session sends a duplicate if
 * it missed the first acknowledgement.
 */
function proposeRunResult(
  attempt: RecordContext,
  completionId: number,
  result: Result,
): Rejection | undefined {
  const { context, row } = attempt;
  const operation = row.open.get(completionId);
  const entry = operation === undefined ? runResult(context, row, completionId) : undefined;
  if (entry !== undefined) {
    context.effects.push({ kind: "ack-run", id: row.id, attempt: row.attempt, completionId, entry });
    return undefined;
  }
  if (operation?.kind !== "run") return rejectUnknownStep(completionId, operation?.kind);
  attempt.hasOverfilled ||= exceedsJournalLimits(context.tables.settings, row);
  closeStepOutput(context, row, result.kind === "failure" ? "withdrawn" : "recorded", completionId);
  recordStepResult(context, row, completionId, result, attempt.hasOverfilled);
  resetFailureCounts(row);
  uncountStalledOnRelease(context, row);
  return undefined;
}

function rejectUnknownStep(completionId: number, kind: string | undefined): Rejection {
  const what = kind === undefined ? "no step" : `a ${kind}`;
  return {
    code: "protocol-violation",
    message: `The outcome of a step was sent for completion id ${completionId}, which is ${what}`,
  };
}

/**
 * Returns the recorded completion of a step, if there is one. Scanning the journal is slow, but duplicate proposals are
 * rare.
 */
function runResult(context: ApplyContext, row: Invocation, completionId: number): JournalEntry | undefined {
  return context.tables.journal(row).find((entry) => {
    if (entry.type !== MessageType.RunCompletion) return false;
    return getCompletionId(decodeMessage(entry.type, entry.body)) === completionId;
  });
}

/**
 * Rejects further commands if the journal has reached its limits. The output is always accepted, so that the handler can
 * complete.
 */
function rejectLongJournal(
  { context, row, messages }: RecordContext,
  { length }: Uint8Array,
  command: ProtocolMessage,
): Rejection | undefined {
  const { settings } = context.tables;
  if (command.type === MessageType.Output || !mayJournalBeFull(settings, row, length)) return undefined;
  const limits = journalLimits(settings, row, command);
  const hasSteps = pendingStepNames(row).length > 0 || messages.some(({ type }) => type === MessageType.Run);
  const { entries, bytes } =
    hasSteps && isBehaviorOn(settings, "journalMargin") ? withJournalMargin(limits) : limits;
  if (row.journalLength < entries && row.journalBytes + length <= bytes) return undefined;
  return journalFullError(settings, row, length);
}

/** Rejections that a retry cannot resolve, because the same code would be rejected again. */
const PERMANENT_REJECTIONS = new Set([
  "event-invalid",
  EVENT_UNCONFIRMED,
  "journal-too-long",
  "message-too-large",
  "state-not-allowed",
  "protocol-violation",
]);

function rejectMessage(context: ApplyContext, row: Invocation, rejection: Rejection): void {
  context.effects.push({
    kind: "abort-attempt",
    id: row.id,
    attempt: row.attempt,
    reason: rejection.message,
    refusal: rejection.code,
  });
  failAttempt(context, row, {
    code: rejection.code,
    status: 500,
    message: rejection.message,
    stacktrace: "",
    relatedCommandIndex: row.commandCount,
    relatedCommandName: "",
    behavior:
      PERMANENT_REJECTIONS.has(rejection.code) || isInvalidKeyRejection(context, rejection)
        ? ErrorBehavior.Pause
        : ErrorBehavior.Retry,
    retryDelayMs: -1,
    counted: true,
    isQuestion: rejection.code === EVENT_UNCONFIRMED,
  });
}

/** Maps the numeric code of an SDK's error to a code of the error catalogue and an HTTP status. */
function classifyFailure(
  { tables }: ApplyContext,
  code: number,
): { code: string; status: number; pauseCode?: string } {
  if (code === JOURNAL_MISMATCH_CODE) return { code: "journal-mismatch", status: code };
  if (code === PROTOCOL_VIOLATION_CODE) return { code: "protocol-violation", status: code };
  if (code === INCOMPATIBLE_ERROR_CODE && tables.hasBehavior("incompatibleCodeFailure"))
    return { code: "incompatible-code", status: 500 };
  if (code === UNSTORED_RESULT_CODE && tables.hasBehavior("unstoredResultPause"))
    return { code: "handler-error", status: 500, pauseCode: "step-result-not-stored" };
  return { code: "handler-error", status: code >= 400 && code <= 599 ? code : 500 };
}

/**
 * Records a schema note as a signal. The signal also confirms to the running attempt that the note is durable. A handler
 * that suspends to wait for that confirmation resumes immediately. A note is checked against the higher journal limits that
 * apply to undo steps, because an undo step may follow it.
 */
function recordSchemaNote(
  context: ApplyContext,
  row: Invocation,
  { note, result }: ProposeSchemaNoteMessage,
): Rejection | undefined {
  const { settings } = context.tables;
  const { entries, bytes } = withJournalMargin(journalLimitsDuringCleanup(settings));
  if (row.journalLength >= entries || row.journalBytes >= bytes) return journalFullError(settings, row);
  const signal = { type: MessageType.Signal, index: SCHEMA_SIGNAL_INDEX, note, result } as const;
  markSignalInRow(row, signal);
  recordDiscard(context.tables, row, signal);
  appendNotification(context, row, signal, "handler");
  return undefined;
}
