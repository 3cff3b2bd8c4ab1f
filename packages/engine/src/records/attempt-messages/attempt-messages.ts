/**
 * Applies the messages of an attempt: commands, proposed step results, and the message that ends the attempt.
 *
 * The whole record is rejected unless it comes from the running attempt, so an abandoned attempt cannot append to the
 * journal. A command that cannot be applied fails the attempt. The messages after it are dropped, and those before it are
 * kept.
 */
import {
  INCOMPATIBLE_CODE,
  JOURNAL_MISMATCH,
  PROTOCOL_VIOLATION,
  completionIdOf,
  decodeMessage,
  ErrorBehavior,
  MessageType,
  messageTypeName,
  ProtocolError,
  type ProtocolErrorReason,
  type ErrorMessage,
  type Message,
  type Result,
  type SuspensionMessage,
} from "@holdfast/protocol";

import type { Outcome } from "../../effect.ts";
import type { AttemptMessagesRecord, SessionMessage } from "../../record.ts";
import type { AwaitingSet, Invocation, JournalEntry } from "../../rows.ts";
import { failAttempt, noteProgress, suspend } from "../../rules/attempt-end.ts";
import { noteResponse } from "../../rules/breaker.ts";
import { completeInvocation } from "../../rules/completion.ts";
import type { Fold, Refusal } from "../../rules/fold.ts";
import { failInvalidEvents } from "../../rules/invalid-events.ts";
import {
  isOverfull,
  journalTooLong,
  limitsOf,
  mayBeFull,
  openSteps,
  withMargin,
} from "../../rules/journal-limits.ts";
import { appendEntry, hasArrived, hasNewEntries, recordRunResult } from "../../rules/journal.ts";
import { killAhead } from "../../rules/kill-tree.ts";
import { pendingStop } from "../../rules/pending-stops.ts";
import { resumeLater } from "../../rules/provisional-suspension.ts";
import { attemptIsOver } from "../../rules/refusals.ts";
import { countRecovery, countStall } from "../../rules/release-outcomes.ts";
import { recordSchemaNote } from "../../rules/schemas.ts";
import { needlessSuspensionMessage } from "../../rules/stored-messages.ts";
import { closeExecutions } from "../../rules/streams.ts";
import { isBadKey } from "../../rules/submit.ts";
import { takeTags } from "../../rules/tags.ts";
import { timeAfter } from "../../rules/timers.ts";
import { hasBehavior } from "../../versions.ts";
import { applyCommand } from "./apply-command.ts";
import type { CommandContext } from "./context.ts";
import { writeStepOutput } from "./stream.ts";

const OK: Outcome = { ok: true };

type RecordContext = CommandContext & {
  readonly messages: readonly SessionMessage[];
  /** True if this record appended a step result to a journal that is over its limits. */
  hasOverfilled: boolean;
};

export function applyAttemptMessages(fold: Fold, record: AttemptMessagesRecord): Outcome {
  const known = fold.tables.invocations.get(record.id);
  if (known === undefined || known.status !== "running" || known.attempt !== record.attempt) {
    return attemptIsOver(record.id, record.attempt);
  }
  // A descendant of a killed invocation must not record anything, even if no slice has reached it yet.
  if (pendingStop(fold.tables, known) === "kill") {
    killAhead(fold, known);
    return OK;
  }
  const row = fold.tables.invocations.edit(record.id);
  applyMessages(fold, row, record);
  noteResponse(fold, row.deployment ?? "", row.status !== "running" || row.attempt !== record.attempt);
  return OK;
}

function applyMessages(fold: Fold, row: Invocation, record: AttemptMessagesRecord): void {
  const { messages, childIds: ids } = record;
  const context: RecordContext = { fold, row, ids, nextId: 0, messages, hasOverfilled: false };
  for (const sent of messages) {
    const refusal = applyMessage(context, sent);
    if (refusal !== undefined) {
      refuse(fold, row, refusal);
      return;
    }
    // Stop if the message has ended its own attempt, either directly or through a change that propagated to this invocation.
    if (row.status !== "running" || row.attempt !== record.attempt) return;
  }
  if (context.hasOverfilled && openSteps(row).length === 0)
    refuse(fold, row, journalTooLong(fold.tables.settings, row));
}

function applyMessage(context: RecordContext, sent: SessionMessage): Refusal | undefined {
  const { fold, row } = context;
  const message = sent.message ?? decode(sent);
  if ("code" in message && !("type" in message)) return message;
  switch (message.type) {
    case MessageType.ProposeRunCompletion:
      return proposeRunResult(context, message.completionId, message.result);
    case MessageType.ProposeSchemaNote:
      return recordSchemaNote(fold, row, message);
    case MessageType.SetTags:
      takeTags(fold.tables, row, message.tags);
      return undefined;
    case MessageType.StepOutput:
      return writeStepOutput(context, message);
    case MessageType.StepStopped:
      closeExecutions(fold, row, "stopped", message.completionId);
      return undefined;
    case MessageType.RunAttemptFailed: {
      const operation = row.open.get(message.completionId);
      if (operation === undefined) return undefined;
      if (operation.kind !== "run") return refuseUnknownStep(message.completionId, operation.kind);
      closeExecutions(fold, row, "withdrawn", message.completionId);
      countStall(fold, row);
      row.open.set(message.completionId, {
        ...operation,
        failures: message.failures,
        lastFailure: message.failure.message,
        nextTryAt: timeAfter(fold, message.nextDelayMs),
      });
      row.modifiedAt = fold.at;
      return undefined;
    }
    case MessageType.Suspension:
      if (context.hasOverfilled || (isOverfull(fold.tables.settings, row) && openSteps(row).length > 0))
        return journalTooLong(fold.tables.settings, row);
      return suspendOn(fold, row, message);
    case MessageType.Error:
      if (hasFailedInvalidEvents(context, message)) return undefined;
      failAttempt(fold, row, {
        ...failureKindOf(fold, message.code),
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
      completeInvocation(fold, row, row.output ?? { kind: "void" });
      return undefined;
    default:
      return recordCommand(context, sent, message);
  }
}

/** The proposer provides the IDs for the invalid events as JSON. An earlier release did not. */
function hasFailedInvalidEvents(
  { fold, row, ids, nextId }: RecordContext,
  { invalidEvents }: ErrorMessage,
): boolean {
  if (invalidEvents === undefined) return false;
  return failInvalidEvents(fold, row, invalidEvents, JSON.parse(ids[nextId] ?? "[]") as string[]);
}

/** Omits the message type, so that the row in memory equals the row read back from a checkpoint. */
function awaitingOf({ completions, signals, namedSignals }: SuspensionMessage): AwaitingSet {
  return { completions, signals, namedSignals };
}

/**
 * Decodes a message. The proposer has already decoded the message once, so decoding should not fail. If it does fail, every
 * replay rejects the message in the same way.
 */
function decode({ type, body }: SessionMessage): Message | Refusal {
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
function unreadable(type: number, reason: ProtocolErrorReason): Refusal {
  return { code: "protocol-violation", message: `${messageTypeName(type)} cannot be read: ${reason}` };
}

function suspendOn(fold: Fold, row: Invocation, message: SuspensionMessage): Refusal | undefined {
  const awaiting = awaitingOf(message);
  const { completions, signals, namedSignals } = awaiting;
  if (completions.length + signals.length + namedSignals.length === 0) {
    // With nothing to wait for, the invocation would never wake. The codec also rejects this message, so return the same
    // rejection that a replay would produce.
    return unreadable(MessageType.Suspension, "field-missing");
  }
  if (hasArrived(row, awaiting) && !hasNewEntries(fold.tables, row)) {
    // The next attempt would start with the same journal and suspend in the same way, in an endless busy loop.
    return { code: "protocol-violation", message: needlessSuspensionMessage(fold.tables.settings) };
  }
  suspend(fold, row, awaiting);
  if (
    message.isProvisional === true &&
    row.status === "suspended" &&
    fold.tables.hasBehavior("provisionalSuspensionTimer")
  )
    resumeLater(fold, row, message.isBlocked === true);
  return undefined;
}

function recordCommand(context: RecordContext, sent: SessionMessage, message: Message): Refusal | undefined {
  const { fold, row } = context;
  const tooLong = refuseLongJournal(context, sent.body, message);
  if (tooLong !== undefined) return tooLong;
  const entry = {
    type: sent.type,
    body: sent.body,
    at: fold.at,
    attempt: row.attempt,
    deployment: row.deployment ?? "",
    cause: "",
  };
  const refusal = applyCommand(context, message, () => {
    appendEntry(row, entry);
    row.commandCount += 1;
    noteProgress(row);
    row.failuresSinceCommand = 0;
    countRecovery(fold, row);
    // Empty if the handler is no longer served by any deployment.
    if (entry.deployment !== "") row.recordedOn = entry.deployment;
  });
  return refusal;
}

/**
 * Records the result of a step. A duplicate proposal is acknowledged again but not recorded. A session sends a duplicate if
 * it missed the first acknowledgement.
 */
function proposeRunResult(context: RecordContext, completionId: number, result: Result): Refusal | undefined {
  const { fold, row } = context;
  const operation = row.open.get(completionId);
  const entry = operation === undefined ? runResult(fold, row, completionId) : undefined;
  if (entry !== undefined) {
    fold.effects.push({ kind: "ack-run", id: row.id, attempt: row.attempt, completionId, entry });
    return undefined;
  }
  if (operation?.kind !== "run") return refuseUnknownStep(completionId, operation?.kind);
  context.hasOverfilled ||= isOverfull(fold.tables.settings, row);
  closeExecutions(fold, row, result.kind === "failure" ? "withdrawn" : "recorded", completionId);
  recordRunResult(fold, row, completionId, result, context.hasOverfilled);
  noteProgress(row);
  countRecovery(fold, row);
  return undefined;
}

function refuseUnknownStep(completionId: number, kind: string | undefined): Refusal {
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
function runResult(fold: Fold, row: Invocation, completionId: number): JournalEntry | undefined {
  return fold.tables.journal(row).find((entry) => {
    if (entry.type !== MessageType.RunCompletion) return false;
    return completionIdOf(decodeMessage(entry.type, entry.body)) === completionId;
  });
}

/**
 * Rejects further commands if the journal has reached its limits. The output is always accepted, so that the handler can
 * complete.
 */
function refuseLongJournal(
  { fold, row, messages }: RecordContext,
  { length }: Uint8Array,
  command: Message,
): Refusal | undefined {
  const { settings } = fold.tables;
  if (command.type === MessageType.Output || !mayBeFull(settings, row, length)) return undefined;
  const limits = limitsOf(settings, row, command);
  const hasSteps = openSteps(row).length > 0 || messages.some(({ type }) => type === MessageType.Run);
  const { entries, bytes } = hasSteps && hasBehavior(settings, "journalMargin") ? withMargin(limits) : limits;
  if (row.journalLength < entries && row.journalBytes + length <= bytes) return undefined;
  return journalTooLong(settings, row, length);
}

/** Rejections that a retry cannot resolve, because the same code would be rejected again. */
const PERMANENT_REFUSALS = new Set([
  "event-invalid",
  "journal-too-long",
  "message-too-large",
  "state-not-allowed",
  "protocol-violation",
]);

function refuse(fold: Fold, row: Invocation, refusal: Refusal): void {
  fold.effects.push({
    kind: "abort-attempt",
    id: row.id,
    attempt: row.attempt,
    reason: refusal.message,
    refusal: refusal.code,
  });
  failAttempt(fold, row, {
    code: refusal.code,
    status: 500,
    message: refusal.message,
    stacktrace: "",
    relatedCommandIndex: row.commandCount,
    relatedCommandName: "",
    behavior:
      PERMANENT_REFUSALS.has(refusal.code) || isBadKey(fold, refusal)
        ? ErrorBehavior.Pause
        : ErrorBehavior.Retry,
    retryDelayMs: -1,
    counted: true,
  });
}

/** Maps the numeric code of an SDK's error to a code of the error catalogue and an HTTP status. */
function failureKindOf({ tables }: Fold, code: number): { code: string; status: number } {
  if (code === JOURNAL_MISMATCH) return { code: "journal-mismatch", status: code };
  if (code === PROTOCOL_VIOLATION) return { code: "protocol-violation", status: code };
  if (code === INCOMPATIBLE_CODE && tables.hasBehavior("incompatibleCodeFailure"))
    return { code: "incompatible-code", status: 500 };
  return { code: "handler-error", status: code >= 400 && code <= 599 ? code : 500 };
}
