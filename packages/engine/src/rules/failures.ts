/**
 * Why an invocation fails, and which failures have one cause: the same message, whatever ids and values it names, at the same place of
 * the same handler.
 */
import {
  bareMessage,
  decodeJournalMessage,
  isCommandType,
  MessageType,
  shortText,
  withoutValues,
  type JournalMessage,
} from "@holdfast/protocol";

import { hashText } from "../hash.ts";
import type { Invocation, InvocationEvent, InvocationStatus, JournalEntry } from "../rows.ts";
import { ENGINE_CRASHED, ENGINE_RESTARTED } from "./attempt-end.ts";
import { endedByRequest } from "./ended-by-request.ts";

export type FailureSeen = {
  readonly message: string;
  /** The command at which it happened, as "step charge" or "call bank/charge"; "" if it was none. */
  readonly where: string;
  readonly at: number;
  /** It ended because it, or what it called, was cancelled or killed. */
  readonly byRequest?: true;
};

/** Entries from the end of a journal in which the failed command is looked for. */
const ENTRIES_MAX = 1_000;

/** Characters of a message, and of the name of a command. `withoutValues` reads no more than these. */
const TEXT_LENGTH_MAX = 1_000;

/** Statuses in which a failure may be repeated. Waiting for an event is progress. */
const TRIED: ReadonlySet<string> = new Set<InvocationStatus>(["running", "ready", "backing-off", "paused"]);

/** False if an invocation with this status and result has no failure. */
export function mayHaveFailed({
  status,
  result,
}: {
  readonly status: string;
  readonly result: string;
}): boolean {
  return result === "failure" || TRIED.has(status);
}

/**
 * Error of the newest attempt, if no attempt has made progress since. `lastFailure` can be an older crash of the engine, so the events
 * come first.
 */
export function newestFailure({
  lastFailure,
  events,
}: Readonly<Pick<Invocation, "lastFailure" | "events">>): InvocationEvent | undefined {
  if (lastFailure === undefined) return undefined;
  return events.findLast(({ kind }) => kind === "attempt-failed") ?? lastFailure;
}

/** The newest failure, unless it was only an interruption: servers and processes of handlers are restarted, and the work goes on. */
function lastingFailure(row: Readonly<Invocation>): InvocationEvent | undefined {
  const isRunning = row.status === "running";
  const isOver = ({ code }: InvocationEvent): boolean =>
    code === ENGINE_RESTARTED || code === ENGINE_CRASHED || (isRunning && code === "deployment-unavailable");
  const counted = Math.max(row.retryCount, row.failuresSinceCommand);
  let failure = newestFailure(row);
  // These are not counted, so a count says that another failure came before them.
  if (failure !== undefined && isOver(failure))
    failure =
      counted === 0
        ? undefined
        : row.events.findLast((event) => event.kind === "attempt-failed" && !isOver(event));
  // A step that ends its process does so again.
  return isRunning && failure?.code === "connection-lost" && counted <= 1 ? undefined : failure;
}

/** Undefined if the invocation does not fail. `newestFirst` reads its journal from the end. */
export function failureSeen(
  row: Readonly<Invocation>,
  newestFirst: () => Iterable<JournalEntry>,
): FailureSeen | undefined {
  const seen = wholeFailure(row, newestFirst);
  if (seen === undefined) return undefined;
  const { message, where } = seen;
  return { ...seen, message: shortText(message, TEXT_LENGTH_MAX), where: shortText(where, TEXT_LENGTH_MAX) };
}

function wholeFailure(
  row: Readonly<Invocation>,
  newestFirst: () => Iterable<JournalEntry>,
): FailureSeen | undefined {
  const { result, completedAt: at } = row;
  if (result !== undefined) {
    if (result.kind !== "failure") return undefined;
    const { message } = result.failure;
    return {
      message: bareMessage(message),
      where: whereItEnded(row, message, newestFirst),
      at,
      ...(endedByRequest(row) ? { byRequest: true } : {}),
    };
  }
  if (!TRIED.has(row.status)) return undefined;
  const failure = lastingFailure(row);
  if (failure !== undefined)
    return { message: bareMessage(failure.message), where: stepOf(failure), at: failure.at };
  for (const { failures, lastFailure, detail } of row.open.values())
    if (failures > 0) return { message: bareMessage(lastFailure), where: step(detail), at: row.modifiedAt };
  return undefined;
}

/** The same text for failures with one cause. */
export function failureGroupOf(
  { target: { service, handler } }: Readonly<Invocation>,
  { message, where }: FailureSeen,
): string {
  const cause = JSON.stringify([service, handler, withoutValues(where), withoutValues(message)]);
  return `fail_${hashText(cause).toString(36).padStart(11, "0")}`;
}

function whereItEnded(
  row: Readonly<Invocation>,
  message: string,
  newestFirst: () => Iterable<JournalEntry>,
): string {
  // The handler gave up on it, or its retry policy did.
  const last = row.events.findLast(({ kind }) => kind === "attempt-failed");
  if (last?.message === message) return stepOf(last);
  let left = ENTRIES_MAX;
  let completionId: number | undefined;
  for (const entry of newestFirst()) {
    if (left-- === 0) break;
    const found = decoded(entry);
    if (found === undefined || !("completionId" in found)) continue;
    if (isCommandType(found.type)) {
      if (completionId === found.completionId) return nameOf(found);
    } else if (completionId === undefined && "result" in found && found.result.kind === "failure") {
      // Handlers often add to the message of what has failed.
      if (message.includes(found.result.failure.message)) ({ completionId } = found);
    }
  }
  return "";
}

function stepOf({ relatedCommandName }: InvocationEvent): string {
  return relatedCommandName === "" ? "" : step(relatedCommandName);
}

function step(name: string): string {
  return `step ${name}`;
}

function nameOf(command: JournalMessage): string {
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

function decoded(entry: JournalEntry): JournalMessage | undefined {
  try {
    return decodeJournalMessage(entry.type, entry.body);
  } catch {
    return undefined;
  }
}
