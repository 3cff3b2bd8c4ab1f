/** Tells an attempt where earlier attempts were interrupted. The SDK derives the outcome of a failed step from this. */
import type { StartMessage } from "@holdfast/protocol";

import type { Invocation, CallHistoryEvent } from "../../rows.ts";
import { INVOCATION_EVENTS_MAX } from "../../settings.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";

type Interruptions = { readonly failedEntries: number; readonly lostEntries: number };

const NONE: Interruptions = { failedEntries: 0, lostEntries: 0 };

/** The codes of failures that the SDK reported with its last message. The journal has all commands of such an attempt. */
export const SDK_REPORTED_CODES: ReadonlySet<string> = new Set([
  "handler-error",
  "journal-mismatch",
  "incompatible-code",
]);

/** Sets `failedEntries` and `lostEntries`. */
export function withLostAttempts(start: StartMessage, row: Readonly<Invocation>): StartMessage {
  const { failedEntries, lostEntries } = interruptionsBefore(row, start.attempt);
  if (failedEntries > 0) start.failedEntries = failedEntries;
  start.lostEntries = lostEntries;
  return start;
}

/**
 * Call before the failure of an attempt that did not reach a handler is recorded. That attempt interrupted no step, but its event
 * does not show this.
 */
export function keepInterruptionHistory({ tables }: ApplyContext, row: Invocation): void {
  if (row.extras?.unreachedAttempts === row.attempt || !tables.hasBehavior("carryOverInterruptions")) return;
  setExtras(row, { interruptions: { ...interruptionsBefore(row, row.attempt), attempt: row.attempt + 1 } });
}

function interruptionsBefore({ events, extras }: Readonly<Invocation>, attempt: number): Interruptions {
  if (extras?.interruptions?.attempt === attempt) return extras.interruptions;
  if (events.length === 0 || attempt === 1 + (extras?.unreachedAttempts ?? 0)) return NONE;
  // Any event may have been evicted from a full list.
  const evicted = events.length < INVOCATION_EVENTS_MAX ? 0 : (events[0]?.afterEntry ?? 0);
  const failures = events.filter(mayEndAttempt);
  return {
    failedEntries: failures.at(-1)?.afterEntry ?? evicted,
    lostEntries: failures.findLast(({ code }) => !SDK_REPORTED_CODES.has(code))?.afterEntry ?? evicted,
  };
}

/** A requested pause aborts a running attempt. Any other pause follows an event for the failed attempt. */
function mayEndAttempt({ kind, code }: CallHistoryEvent): boolean {
  return kind === "attempt-failed" || (kind === "paused" && code === "paused");
}
