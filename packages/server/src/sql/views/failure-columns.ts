/** Columns for failed attempts, using the error codes of Restate's tables. */

import type { CallHistoryEvent } from "@holdfast/engine";
import {
  errorCatalogue,
  isErrorCode,
  type Failure,
  redactFailureMessage,
  redactMessage,
} from "@holdfast/protocol";

import type { SnapshotRows } from "../view.ts";

type Named = { readonly status: number; readonly restate: string };

/** The error codes that have a Restate equivalent. */
const NAMED: ReadonlyMap<string, Named> = new Map([
  ["journal-mismatch", { status: 570, restate: "RT0016" }],
  ["protocol-violation", { status: 571, restate: "RT0012" }],
  ["abort-timeout", { status: 500, restate: "RT0001" }],
  ["message-too-large", { status: 500, restate: "RT0003" }],
  ["endpoint-refused", { status: 500, restate: "RT0012" }],
  ["future-too-deep", { status: 500, restate: "RT0025" }],
  ["connection-lost", { status: 500, restate: "RT0010" }],
  ["deployment-unavailable", { status: 500, restate: "RT0010" }],
  ["service-not-found", { status: 500, restate: "RT0018" }],
  ["handler-not-found", { status: 500, restate: "RT0018" }],
  ["incompatible-code", { status: 500, restate: "RT0007" }],
  ["handler-error", { status: 500, restate: "RT0007" }],
]);

/** Returns Restate's documentation code, or Holdfast's code if there is no equivalent. */
export function restateDocErrorCode({ code }: CallHistoryEvent): string | undefined {
  return NAMED.get(code)?.restate ?? (code === "" ? undefined : code);
}

export function eventHttpStatus({ code }: CallHistoryEvent): number {
  const named = NAMED.get(code);
  if (named !== undefined) return named.status;
  return isErrorCode(code) ? errorCatalogue[code].status : 500;
}

/** Formats a failure, for example as "[409] killed". */
export function formatFailure(failure: Failure, { hidesPayloads }: SnapshotRows): string {
  return `[${failure.code}] ${hidesPayloads ? redactFailureMessage(failure) : failure.message}`;
}

export function eventMessage({ message, code }: CallHistoryEvent, { hidesPayloads }: SnapshotRows): string {
  return hidesPayloads ? redactMessage(message, code) : message;
}

/** Returns "" if part of the message is hidden, because the stack trace can repeat that part. */
export function eventStackTrace(event: CallHistoryEvent, snapshot: SnapshotRows): string {
  if (!snapshot.hidesPayloads) return event.stacktrace;
  return eventMessage(event, snapshot) === event.message ? redactMessage(event.stacktrace) : "";
}
