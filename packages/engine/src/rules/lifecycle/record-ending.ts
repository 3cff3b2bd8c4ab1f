/** Records how a failed invocation ended, and whether its cleanup failed. See docs/reference/stopping.md#endings. */
import {
  type Failure,
  type InvocationEnding,
  type JournalMessage,
  MessageType,
  readCancelReason,
  tryDecodeJournalEntry,
  type Command,
  isUndoStep,
  UNDO_DISCARD_NOTE_PREFIX,
  type SignalNotification,
} from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "../core/apply-context.ts";
import { inferEnding, STOPPED_STATUS } from "../core/ending-adapter.ts";
import { endingOf, isStopEnding, listsFailedUndos } from "../core/endings.ts";
import { usesRestateSdk } from "../deployments/restate-compatibility.ts";
import { replacementOf } from "../dispatch/call-groups.ts";

/** The number of entries at the end of a journal that are searched. */
const ENTRIES_MAX = 1_000;

/** `imposed` is set if the engine stops the invocation without its handler. */
export function recordEnding(
  tables: Tables,
  row: Invocation,
  failure: Failure,
  imposed?: InvocationEnding,
): void {
  if (!tables.hasBehavior("recordedEndings")) return;
  const reported = imposed ?? reportedEnding(tables, row, failure);
  // A handler that receives a cancellation and then throws an unrelated error has not finished its cleanup.
  const isUnrelated = reported === "failed" || readCancelReason(failure) === "callee-timeout";
  const isUnfinished = isUnrelated && hasReceivedCancel(tables, row);
  const cancelled = row.extras?.cancelReason === "timeout" ? "timed-out" : "cancelled";
  const ending = isUnfinished ? cancelled : reported;
  setExtras(row, {
    endedAs: ending === "cancelled" && replacementOf(tables, row) !== undefined ? "replaced" : ending,
    hasFailedCleanup: isUnfinished || listsFailedUndos({ result: { kind: "failure", failure } }) || undefined,
  });
}

function reportedEnding(tables: Tables, row: Readonly<Invocation>, failure: Failure): InvocationEnding {
  if (usesRestateSdk(row)) {
    const inferred = inferEnding(row, failure);
    return isStopEnding(inferred) ? "cancelled" : inferred;
  }
  // Older SDKs record the class of a cancellation, but no reason.
  const reason =
    readCancelReason(failure) ??
    (errorClassOf(failure) === "CancelledError" ? (row.extras?.cancelReason ?? "request") : undefined);
  if (reason === "timeout" || reason === "callee-timeout") return "timed-out";
  if (reason === "request" || reason === "caller" || reason === "callee") return "cancelled";
  return rethrowsStop(tables, row, failure) ? "cancelled" : "failed";
}

function errorClassOf({ metadata }: Failure): string | undefined {
  return metadata?.find(([key]) => key === "holdfast.name")?.[1];
}

/** Returns true if the failure is the one that the handler received from a stopped invocation. */
function rethrowsStop(tables: Tables, row: Readonly<Invocation>, { code, message }: Failure): boolean {
  if (code !== STOPPED_STATUS) return false;
  for (const [entry, cause] of recentEntries(tables, row)) {
    if (entry.type !== MessageType.CallCompletion && entry.type !== MessageType.AttachInvocationCompletion)
      continue;
    const { result } = entry;
    if (result.kind !== "failure" || result.failure.code !== code || result.failure.message !== message)
      continue;
    const callee = tables.invocations.get(cause);
    if (callee?.result?.kind === "failure") return isStopEnding(endingOf(callee));
    // The callee is in another partition. The message counts only if the engine or a Restate SDK wrote it.
    return (
      errorClassOf(result.failure) === undefined &&
      isStopEnding(inferEnding({ cancelledInAttempt: 0, extras: undefined }, result.failure))
    );
  }
  return false;
}

/** Returns false if there was no cancellation, or if the journal shows that the handler had already ended. */
function hasReceivedCancel(tables: Tables, row: Readonly<Invocation>): boolean {
  if (row.cancelledInAttempt === 0) return false;
  // Every SDK with this capability also counts the cancellations that it has delivered.
  if (tables.deployments.get(row.deployment ?? "")?.manifest.takesFailures !== true) return true;
  for (const [entry] of recentEntries(tables, row))
    if (followsHandler(entry) && (entry.cancelsBefore ?? 0) === 0) return false;
  return true;
}

/** Returns true for a command that an SDK issues only after its handler has ended. */
function followsHandler(entry: JournalMessage): entry is Command {
  if (entry.type === MessageType.Run) return isUndoStep(entry);
  if (entry.type === MessageType.Call) return entry.undoes !== undefined;
  return entry.type === MessageType.Output || entry.type === MessageType.EndCalls;
}

/** Call for each signal that a handler records or a restart copies. */
export function recordDiscard(tables: Tables, row: Invocation, { note }: SignalNotification): void {
  if (note?.subject.startsWith(UNDO_DISCARD_NOTE_PREFIX) === true && tables.hasBehavior("recordedEndings"))
    setExtras(row, { hasDiscardedUndos: true });
}

function* recentEntries(
  tables: Tables,
  row: Readonly<Invocation>,
): Generator<readonly [entry: JournalMessage, cause: string]> {
  let left = ENTRIES_MAX;
  for (const entry of tables.journalFromEnd(row)) {
    if (left-- === 0) return;
    const decoded = tryDecodeJournalEntry(entry);
    if (decoded !== undefined) yield [decoded, entry.cause];
  }
}

/** Records whether a step with the name of an undo step really is one. */
export function recordUndoName(row: Invocation, isUndo: boolean): void {
  setExtras(row, { hasOrdinaryUndoName: isUndo ? undefined : true });
}
