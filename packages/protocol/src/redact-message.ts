/**
 * Removes the parts of an error message that can quote a payload. Stored messages are complete, because callers, replays and
 * operators need them. Logs, traces, incidents, alerts and viewers receive the redacted form.
 *
 * A message that a handler composes is not changed, unless it includes one of these messages.
 */
import type { Failure } from "./failure.ts";
import { INCOMPATIBLE_ERROR_CODE, JOURNAL_MISMATCH_CODE } from "./wire/attempt-error-codes.ts";
import { type ErrorMessage, INPUT_INVALID_CODE } from "./wire/message.ts";

/** Precedes the `details` of an Error in a stored message. This is a stored format. */
const DETAILS_LABEL = "Payload details: ";
const NO_DETAILS = "none";
const HIDDEN = " (details hidden)";

/** With these codes, the first clause of a message names the value, and the rest comes from a schema or a parser. */
const VALIDATION_CODES: ReadonlySet<string> = new Set([
  INPUT_INVALID_CODE,
  "payload-invalid",
  "incompatible-code",
]);

/** Matches what the engine and the SDKs put before an error's own message. The bounds keep the cost constant. */
const PREFIX =
  /^(?:Paused after \d+ failed attempts: |step "(?:[^"\\]|\\.){0,1000}": |interceptor: |\w{0,40}Error: ){0,4}/;

/** Only the layout of Holdfast's SDKs is known. Any other mismatch can have values anywhere. */
const OWN_MISMATCH = /^The code of \S+ no longer matches the journal of /;

/**
 * A quoted value can follow each of these phrases. They are needed where no code was recorded: in the errors of Restate's
 * SDKs, in errors that a handler or a kill has wrapped, and in text that was stored without its failure, such as the cause of an
 * incident. Keep a phrase after the SDK has stopped using it.
 */
const PHRASES: readonly RegExp[] = [
  // The TypeScript and Go SDKs
  /\b(?:value|parameter|headers|failure)(?=: recorded )/,
  /\binvalid (?:input|value) for [^:]{1,500}(?=: )/,
  /does not (?:fit|match) (?:its|its output|the handler's output) schema(?=: )/,
  / was accepted earlier, and [^:]{1,200}(?=: )/,
  /The schema of the present code adds to [^:]{1,500}(?=: )/,
  /(?:the input|a payload|The value of the \w{1,20}) cannot be decoded(?=: | \(cause: )/,
  /\bcannot decode the (?:recorded|result of) [^:]{1,500}(?=: )/,
  / events in the batch[^:]{1,200}\.(?= Cause: )/,
  /The stored value is not JSON in UTF-8(?= \(cause: )/,
  // Restate's SDKs
  /Found a mismatch between the code paths/,
  /Failed to deserialize input|Standard schema validation failed|Unable to parse an input argument/,
  /request could not be decoded into handler input type|Cannot decode input payload/,
];

/** Matches a key in the path of a value that cannot be stored. A key that is not an identifier is data. */
const PATH_KEY = /\["(?:[^"\\]|\\.){0,1000}"\]/g;

type DetailedMessage = { readonly message: string; readonly details?: string | undefined };

/** Returns the message in the form in which it is stored. */
export function messageWithDetails({ message, details }: DetailedMessage): string {
  return details === undefined ? message : `${message}\n${DETAILS_LABEL}${details || NO_DETAILS}`;
}

/** `code` is the error code that was recorded with the message, if there is one. */
export function redactMessage(message: string, code = ""): string {
  const label = message.indexOf(DETAILS_LABEL);
  if (label >= 0) {
    const hasDetails = message.slice(label + DETAILS_LABEL.length) !== NO_DETAILS;
    return hasDetails ? hideFrom(message, label) : message.slice(0, label).trimEnd();
  }
  const start = PREFIX.exec(message)?.[0].length ?? 0;
  if (code === "journal-mismatch" && !OWN_MISMATCH.test(message.slice(start)))
    return `${message.slice(0, start)}The code no longer matches the journal${HIDDEN}`;
  const colon = VALIDATION_CODES.has(code) ? message.indexOf(": ", start) : -1;
  let end = colon < 0 ? message.length : colon;
  for (const phrase of PHRASES) {
    const match = phrase.exec(message);
    if (match !== null) end = Math.min(end, match.index + match[0].length);
  }
  if (end < message.length) return hideFrom(message, end);
  return message.includes(" cannot be stored in the journal") ? message.replace(PATH_KEY, "[…]") : message;
}

/** Returns the redacted message of a terminal failure. */
export function redactFailureMessage({ code, message, metadata = [] }: Failure): string {
  return redactMessage(message, metadata.findLast(([key]) => key === "holdfast.code")?.[1] ?? codeName(code));
}

/** Returns the redacted message of a failed attempt. */
export function redactAttemptError(error: Pick<ErrorMessage, "code" | "message" | "details">): string {
  return redactMessage(messageWithDetails(error), codeName(error.code));
}

function codeName(code: number): string {
  if (code === JOURNAL_MISMATCH_CODE) return "journal-mismatch";
  return code === INCOMPATIBLE_ERROR_CODE ? "incompatible-code" : "";
}

function hideFrom(message: string, index: number): string {
  return message.slice(0, index).trimEnd() + HIDDEN;
}
