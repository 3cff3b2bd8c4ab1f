/** Appends entries to journals, and wakes the invocations that are waiting for those entries. */
import {
  CANCEL_SIGNAL_INDEX,
  encodeMessage,
  MessageType,
  type CompletionType,
  type Notification,
  type NotificationResult,
  type Result,
  type SignalNotification,
} from "@holdfast/protocol";

import { AssertionFailedError } from "../../assert.ts";
import { withEntry, withMember } from "../../empty-collections.ts";
import type { AwaitedIds, Invocation, JournalEntry, OpenCommand } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { clearCalleeWaitState, countAwaitedCalleeEnd } from "../calls/callee-wait-state.ts";
import { removeOpenOperation } from "../calls/deadlines.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { addLinks, linksOf, originOf } from "../core/origins.ts";
import { startAttempt } from "../dispatch/next-attempt.ts";

/** Approximate size of an entry without its body, in bytes. */
const ENTRY_OVERHEAD = 16;

export function addToJournal(row: Invocation, entry: JournalEntry): void {
  if (row.status === "completed")
    throw new AssertionFailedError(`append to the completed invocation ${row.id}`);
  forceAddEntry(row, entry);
}

/** Like `addToJournal`, but also accepts a completed invocation. See `late-partition-replies.ts`. */
export function forceAddEntry(row: Invocation, entry: JournalEntry): void {
  row.tail.push(entry);
  row.journalLength += 1;
  row.journalBytes += entry.body.length + ENTRY_OVERHEAD;
  row.lastEntryAt = row.modifiedAt = entry.at;
}

/** Encodes and appends a notification, or buffers it while a restart is copying the journal. The caller delivers it. */
function record(
  context: ApplyContext,
  row: Invocation,
  notification: Notification,
  cause: string,
): JournalEntry {
  const entry: JournalEntry = {
    type: notification.type,
    body: encodeMessage(notification),
    at: context.at,
    attempt: row.attempt,
    deployment: "",
    cause,
  };
  if (row.extras?.partial === undefined) addToJournal(row, entry);
  else context.tables.restarts.buffer(row.id, entry);
  return entry;
}

/**
 * Appends a notification. If an attempt is running, delivers the notification to it. Otherwise, starts an attempt if the
 * invocation is waiting for the notification.
 */
export function appendNotification(
  context: ApplyContext,
  row: Invocation,
  notification: Notification,
  cause: string,
): void {
  const entry = record(context, row, notification, cause);
  if (row.status === "running") {
    context.effects.push({ kind: "deliver", id: row.id, attempt: row.attempt, entry });
  } else if (isAwaited(row, notification)) {
    startAttempt(context, row);
  }
  if (notification.type === MessageType.CallCompletion && countAwaitedCalleeEnd(row))
    endCalleeWait(context, row);
}

export function endCalleeWait(context: ApplyContext, row: Invocation): void {
  const completionId = clearCalleeWaitState(context, row);
  if (completionId === undefined) return;
  row.open.delete(completionId);
  completeCommand(context, row, MessageType.EndCallsCompletion, completionId, { kind: "void" });
}

function isAwaited(row: Invocation, notification: Notification): boolean {
  const { awaiting } = row;
  if (awaiting === undefined) return false;
  if (notification.type !== MessageType.Signal)
    return awaiting.completions.includes(notification.completionId);
  if (notification.index !== undefined) return awaiting.signals.includes(notification.index);
  return awaiting.namedSignals.some(([name]) => name === notification.signalName);
}

export function completeCommand(
  context: ApplyContext,
  row: Invocation,
  type: CompletionType,
  completionId: number,
  result: NotificationResult,
): void {
  appendNotification(context, row, { type, completionId, result }, "");
}

/** An operation, identified by the event that completes it. */
export type AwaitedOperation = {
  readonly id: string;
  readonly completionId: number;
  readonly kind: OpenCommand["kind"];
  /** The id of the called or attached invocation, the promise name, or the timer key of a sleep. */
  readonly source: string;
};

/**
 * Completes an operation of an invocation. Does nothing if the invocation is no longer waiting for the operation. That is
 * the case if the invocation has completed or was killed, if the operation is already complete, or if a later invocation has
 * reused the id.
 */
export function completeAwaitedOperation(
  context: ApplyContext,
  awaited: AwaitedOperation,
  completion: {
    readonly type: CompletionType;
    readonly result: Result;
    readonly cause: string;
    readonly links?: readonly string[] | undefined;
  },
): void {
  const { id, completionId } = awaited;
  const operation = context.tables.invocations.get(id)?.open.get(completionId);
  if (operation === undefined || operation.kind !== awaited.kind) return;
  const source = operation.kind === "sleep" ? operation.timer : operation.detail;
  if (source !== awaited.source) return;
  const row = context.tables.invocations.edit(id);
  const { type, result, cause, links } = completion;
  addLinks(context.tables, row, links);
  removeOpenOperation(context, row, completionId);
  appendNotification(context, row, { type, completionId, result }, cause);
}

/** Records the proposed result of a step. The running attempt gets an acknowledgement instead of the completion. */
export function recordStepResult(
  context: ApplyContext,
  row: Invocation,
  completionId: number,
  result: Result,
  drains: boolean,
): void {
  const step = row.open.get(completionId);
  const cause = encodeStepFailures(step?.failures ?? 0);
  // Also check the events for an interruption, because the result of a concurrent step may have cleared `lastFailure`.
  const wasInterrupted = row.lastFailure !== undefined || (row.events.at(-1)?.at ?? 0) > (step?.since ?? 0);
  if (step?.failures === 0 && !wasInterrupted && result.kind !== "failure")
    context.watcher?.stepSucceeded(row, step.detail, context.at - step.since);
  row.open.delete(completionId);
  const entry = record(context, row, { type: MessageType.RunCompletion, completionId, result }, cause);
  const ack = { kind: "ack-run", id: row.id, attempt: row.attempt, completionId, entry } as const;
  const linked = row.extras?.origin === undefined ? ack : { ...ack, links: linksOf(originOf(row)) };
  context.effects.push(drains ? { ...linked, drains } : linked);
}

/**
 * Returns true if the journal already contains a notification that the handler is waiting for. In that case, the invocation
 * must not be suspended.
 */
export function hasAwaitedNotification(row: Invocation, awaiting: AwaitedIds): boolean {
  if (awaiting.completions.some((completionId) => !row.open.has(completionId))) return true;
  for (const index of awaiting.signals) {
    // Only a cancellation that arrived during this attempt counts, because it may have raced with the suspension. An earlier
    // cancellation was already in the journal when the attempt started.
    if (
      index === CANCEL_SIGNAL_INDEX ? row.cancelledInAttempt === row.attempt : row.settledSignals.has(index)
    )
      return true;
  }
  return awaiting.namedSignals.some(([name, consumed]) => (row.namedSignals.get(name) ?? 0) > consumed);
}

/** Returns true if an entry was appended since the current attempt started. */
export function hasJournalGrown(tables: Tables, row: Invocation): boolean {
  const last = row.tail.at(-1) ?? tables.journalPart(row, row.journalLength - 1).entries.at(-1);
  return last?.attempt === row.attempt;
}

/** Records in the row that a signal is in the journal. `hasAwaitedNotification` uses this information to check a suspension. */
export function markSignalInRow(row: Invocation, signal: SignalNotification): void {
  const { index, signalName } = signal;
  if (index !== undefined) row.settledSignals = withMember(row.settledSignals, index);
  else if (signalName !== undefined)
    row.namedSignals = withEntry(row.namedSignals, signalName, (row.namedSignals.get(signalName) ?? 0) + 1);
}

// Encodes and decodes the `cause` of a step result. The cause includes the number of earlier executions that failed and were
// retried under the step's own `retry` policy. Failures that ended an attempt are not counted.

const HANDLER = "handler";

function encodeStepFailures(failures: number): string {
  return failures === 0 ? HANDLER : `${HANDLER}:${failures}`;
}

/** Returns the number of failed executions, or undefined if the result did not come from a handler. */
export function failureCountFromCause(cause: string): number | undefined {
  if (cause === HANDLER) return 0;
  return cause.startsWith(`${HANDLER}:`) ? Number(cause.slice(HANDLER.length + 1)) : undefined;
}
