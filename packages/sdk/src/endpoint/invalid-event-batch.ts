/** Finds the invalid events of a batch, so that the engine can fail them without holding up the others. */
import { truncateText, type EventHeader, type InvalidEvent } from "@holdfast/protocol";

import { eventDecoders } from "../context/event-input.ts";
import { toSchemaMismatch } from "../context/validate-stored-value.ts";
import { PauseError, UnencryptedValueError } from "../errors.ts";
import { AttemptOver, InvalidBatchError, markIncompatible, errorText } from "../replay/error-conversion.ts";
import type { Session } from "../replay/session.ts";
import { describeIssues, type StandardIssue } from "../standard-schema.ts";

/** Bounds the error message of a batch in which every event is invalid. */
const MESSAGE_LENGTH_MAX = 500;
const ADVICE =
  "If the invocation pauses, correct the schema and resume it, or kill it and restart it with only the valid events.";

/** Ends the attempt if every issue belongs to one event. Returns if the schema rejects the batch as a whole. */
export function failInvalidEvents(
  session: Session,
  what: string,
  events: readonly EventHeader[],
  issues: readonly StandardIssue[],
): void {
  const { service, handler } = session.start;
  const invalid: InvalidEvent[] = [];
  const byEvent = new Map<number, StandardIssue[]>();
  for (const issue of issues) {
    const first = issue.path?.[0];
    const index = Number(String(typeof first === "object" ? first.key : first));
    if (events[index] === undefined) return;
    if (byEvent.get(index)?.push(issue) === undefined) byEvent.set(index, [issue]);
  }
  for (const [index, own] of byEvent) {
    const detail = describeIssues(own.map(({ message, path = [] }) => ({ message, path: path.slice(1) })));
    invalid.push(invalidEvent(index, `invalid input for ${service}/${handler}: ${detail}`));
  }
  if (invalid.length === 0) return;
  session.notes.mismatch ??= toSchemaMismatch(session, what, issues);
  session.failWith(markIncompatible(batchError(events, invalid, describeIssues(issues))));
  throw new AttemptOver();
}

/** Returns the error for a batch whose decoding has thrown `cause`. */
export function undecodableBatchError(
  session: Session,
  events: readonly EventHeader[],
  input: Uint8Array,
  cause: unknown,
): PauseError {
  if (mayPass(cause)) return cause;
  const invalid: InvalidEvent[] = [];
  for (const [index, decode] of eventDecoders(session, events, input).entries()) {
    try {
      decode();
    } catch (error) {
      if (mayPass(error)) return error;
      invalid.push(invalidEvent(index, `the input cannot be decoded: ${errorText(error)}`));
    }
  }
  return batchError(events, invalid, `a payload cannot be decoded: ${errorText(cause)}`);
}

/** Returns true if the payload may be valid. For example, a missing decryption key can be restored. */
function mayPass(error: unknown): error is PauseError {
  return error instanceof PauseError && !(error instanceof UnencryptedValueError);
}

function invalidEvent(index: number, message: string): InvalidEvent {
  return { index, message: truncateText(message, MESSAGE_LENGTH_MAX) };
}

function batchError(
  events: readonly EventHeader[],
  invalid: readonly InvalidEvent[],
  detail: string,
): PauseError {
  const message = `${invalid.length} of the ${events.length} events in the batch ${invalid.length === 1 ? "is" : "are"} invalid. ${ADVICE} Cause: ${detail}`;
  return new InvalidBatchError(message, invalid);
}
