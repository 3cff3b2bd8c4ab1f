/**
 * Determines why an invocation is failing, and groups failures by cause. Failures have the same cause if they occur at the
 * same place in the same handler and have the same message, ignoring ids and values.
 */
import {
  bareFailureMessage,
  isCommandType,
  type JournalMessage,
  maskMessageValues,
  MessageType,
  stripStepPrefix,
  truncateText,
  tryDecodeJournalEntry,
  redactFailureMessage,
  redactMessage,
} from "@holdfast/protocol";

import { hashText } from "../../hash.ts";
import type { Invocation, CallHistoryEvent, InvocationStatus, JournalEntry } from "../../rows.ts";
import type { InvocationSearchRow } from "../../tables/packed-writes.ts";
import { wasTerminated, hasTimedOut } from "../core/endings.ts";
import { hasUnreportedCleanupFailure } from "../restarts/unhandled-failures.ts";
import { ENGINE_CRASHED, ENGINE_RESTARTED } from "./attempt-end.ts";

export type CurrentFailure = {
  /** The redacted message. Failure groups and incidents are shown to every role. */
  readonly message: string;
  /** The command that failed, such as "step charge" or "call bank/charge". "" if the failure was not in a command. */
  readonly where: string;
  readonly at: number;
  /** Set if the invocation failed because it or a callee was cancelled or killed. */
  readonly byRequest?: true;
};

/** The number of entries at the end of a journal that are searched for the failed command. */
const ENTRIES_MAX = 1_000;

/** The maximum length of a message and of a command name, in characters. `maskMessageValues` reads no more than this. */
const TEXT_LENGTH_MAX = 1_000;

/**
 * The statuses in which an invocation can still be failing. A suspended invocation is excluded, because suspending counts as
 * progress.
 */
const TRIED: ReadonlySet<string> = new Set<InvocationStatus>(["running", "ready", "backing-off", "paused"]);

/** Returns false if an invocation with this status and result cannot have a failure. */
export function mayHaveFailed({ status, result }: Pick<InvocationSearchRow, "status" | "result">): boolean {
  return result === "failure" || TRIED.has(status);
}

/**
 * Returns the error of the last failed attempt, unless an attempt has made progress since. `lastFailure` can be an older
 * engine crash, so the events take precedence.
 */
export function lastAttemptFailure({
  lastFailure,
  events,
}: Readonly<Pick<Invocation, "lastFailure" | "events">>): CallHistoryEvent | undefined {
  if (lastFailure === undefined) return undefined;
  return events.findLast(({ kind }) => kind === "attempt-failed") ?? lastFailure;
}

/**
 * Returns true if the invocation is paused because a step's result was not stored. Resuming would repeat the step, or pause again
 * if the result is recorded as omitted. The engine does not read a message that is too large, so it assumes that the message was
 * the result of an open step.
 */
export function hasUnstoredResult({ status, events, open, lastFailure }: Readonly<Invocation>): boolean {
  if (status !== "paused") return false;
  const code = events.findLast(({ kind }) => kind === "paused")?.code;
  const wasUnread = code === "message-too-large" && lastFailure?.relatedCommandIndex === -1;
  if (code === "step-result-not-stored") return true;
  return wasUnread && [...open.values()].some(({ kind }) => kind === "run");
}

/** Returns the last failure, ignoring transient interruptions such as a restart of the server or of the handler's process. */
function persistentFailure(row: Readonly<Invocation>): CallHistoryEvent | undefined {
  const isRunning = row.status === "running";
  const isOver = ({ code }: CallHistoryEvent): boolean =>
    code === ENGINE_RESTARTED || code === ENGINE_CRASHED || (isRunning && code === "deployment-unavailable");
  const counted = Math.max(row.retryCount, row.failuresSinceCommand);
  let failure = lastAttemptFailure(row);
  // Interruptions do not increase the failure counters, so a nonzero counter means that another failure preceded the
  // interruption.
  if (failure !== undefined && isOver(failure))
    failure =
      counted === 0
        ? undefined
        : row.events.findLast((event) => event.kind === "attempt-failed" && !isOver(event));
  // Ignore a single lost connection. If a step crashes its process, the failure will repeat and be reported then.
  return isRunning && failure?.code === "connection-lost" && counted <= 1 ? undefined : failure;
}

/** Returns the invocation's failure, or undefined if it is not failing. `newestFirst` reads its journal in reverse. */
export function findCurrentFailure(
  row: Readonly<Invocation>,
  newestFirst: () => Iterable<JournalEntry>,
): CurrentFailure | undefined {
  const seen = fullFailure(row, newestFirst);
  if (seen === undefined) return undefined;
  const { message, where } = seen;
  return {
    ...seen,
    message: truncateText(message, TEXT_LENGTH_MAX),
    where: truncateText(where, TEXT_LENGTH_MAX),
  };
}

function fullFailure(
  row: Readonly<Invocation>,
  newestFirst: () => Iterable<JournalEntry>,
): CurrentFailure | undefined {
  const { result, completedAt: at } = row;
  if (result !== undefined) {
    if (result.kind !== "failure") return undefined;
    const { message } = result.failure;
    const redacted = { ...result.failure, message: redactFailureMessage(result.failure) };
    return {
      // A timeout has the message of a requested cancellation, but must not share its group.
      message: (hasTimedOut(row) ? "Timed out: " : "") + bareFailureMessage(redacted),
      where: failureLocation(row, message, newestFirst),
      at,
      ...(wasTerminated(row) && !hasUnreportedCleanupFailure(row) ? { byRequest: true } : {}),
    };
  }
  if (!TRIED.has(row.status)) return undefined;
  const failure = persistentFailure(row);
  if (failure !== undefined) {
    const message = stripStepPrefix(redactMessage(failure.message, failure.code));
    return { message, where: failedStep(failure), at: failure.at };
  }
  for (const { failures, lastFailure, detail } of row.open.values())
    if (failures > 0)
      return {
        message: stripStepPrefix(redactMessage(lastFailure)),
        where: step(detail),
        at: row.modifiedAt,
      };
  return undefined;
}

/** Returns a group id that is the same for all failures with the same cause. */
export function failureGroupId(
  { target: { service, handler } }: Readonly<Invocation>,
  { message, where }: CurrentFailure,
): string {
  const cause = JSON.stringify([service, handler, maskMessageValues(where), maskMessageValues(message)]);
  return `fail_${hashText(cause).toString(36).padStart(11, "0")}`;
}

function failureLocation(
  row: Readonly<Invocation>,
  message: string,
  newestFirst: () => Iterable<JournalEntry>,
): string {
  // If the final error matches that of the last failed attempt, the invocation failed because that attempt's step was not
  // retried any further.
  const last = row.events.findLast(({ kind }) => kind === "attempt-failed");
  if (last?.message === message) return failedStep(last);
  let left = ENTRIES_MAX;
  let completionId: number | undefined;
  for (const entry of newestFirst()) {
    if (left-- === 0) break;
    const found = tryDecodeJournalEntry(entry);
    if (found === undefined || !("completionId" in found)) continue;
    if (isCommandType(found.type)) {
      if (completionId === found.completionId) return commandName(found);
    } else if (completionId === undefined && "result" in found && found.result.kind === "failure") {
      // Handlers often wrap the message of the failed command in their own text.
      if (message.includes(found.result.failure.message)) ({ completionId } = found);
    }
  }
  return "";
}

function failedStep({ relatedCommandName }: CallHistoryEvent): string {
  return relatedCommandName === "" ? "" : step(relatedCommandName);
}

function step(name: string): string {
  return `step ${name}`;
}

function commandName(command: JournalMessage): string {
  switch (command.type) {
    case MessageType.Run:
      return step(command.name ?? "");
    case MessageType.Call:
      return `call ${command.service}/${command.handler}`;
    case MessageType.GetPromise:
      return `promise ${command.key}`;
    default:
      return "";
  }
}
