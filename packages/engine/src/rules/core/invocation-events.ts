/** Events of an invocation that are not in its journal. They are kept for operators. */

import type { Invocation, CallHistoryEvent } from "../../rows.ts";
import { INVOCATION_EVENTS_MAX } from "../../settings.ts";
import type { ApplyContext } from "./apply-context.ts";

/** Adds an event. A repeat of the last event increments its count, so that older events are not evicted. */
export function addInvocationEvent(row: Invocation, event: CallHistoryEvent): void {
  const last = row.events.at(-1);
  if (last !== undefined && isSame(last, event)) {
    row.events[row.events.length - 1] = { ...event, count: last.count + 1 };
    return;
  }
  row.events.push(event);
  if (row.events.length > INVOCATION_EVENTS_MAX) row.events.shift();
}

export function recordInvocationEvent(...args: Parameters<typeof newInvocationEvent>): void {
  const [, row] = args;
  addInvocationEvent(row, newInvocationEvent(...args));
}

/**
 * Returns true if one event repeats the other. Failures of different commands are different events, even if they have the
 * same message, because operators need to know which command failed.
 */
function isSame(one: CallHistoryEvent, other: CallHistoryEvent): boolean {
  return (
    one.kind === other.kind &&
    one.code === other.code &&
    one.message === other.message &&
    one.relatedCommandIndex === other.relatedCommandIndex &&
    one.relatedCommandName === other.relatedCommandName
  );
}

export function newInvocationEvent(
  context: ApplyContext,
  row: Invocation,
  kind: CallHistoryEvent["kind"],
  code: string,
  message: string,
): CallHistoryEvent {
  return {
    kind,
    at: context.at,
    afterEntry: row.journalLength,
    code,
    message,
    stacktrace: "",
    relatedCommandIndex: -1,
    relatedCommandName: "",
    count: 1,
  };
}
