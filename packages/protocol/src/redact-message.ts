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
  /\b(?:the schema threw [^:]{0,200}|non-Error object|panic: a value of type [^:]{1,200})(?=: )/,
  /(?= \(cause: \{")/,
  // Restate's SDKs
  /Found a mismatch between the code paths/,
  /Failed to deserialize input|Standard schema validation failed|Unable to parse an input argument/,
  /request could not be decoded into handler input type|Cannot decode input payload/,
];

const UNSTORABLE = " cannot be stored in the journal";
/** Matches the path inside a value that cannot be stored, without its root. Any key can be data, even an identifier. */
const UNSTORABLE_PATH =
  /(?<!\b(?:ctx|error))(?:\.(?:key|get|value)\((?:"(?:[^"\\]|\\.){0,1000}"|[^")]{0,100})\)|\.[\p{ID_Continue}$]+|\[(?:\d+|"(?:[^"\\]|\\.){0,1000}")\]){1,100}(?=: [^:]{1,200} cannot be stored in the journal)/gu;

/** Each matches a string or a number that the SDK has rejected as an argument. The advice after it is kept. */
const ARGUMENT_BEFORE_REASON =
  /(?:"(?:[^"\\]|\\.){0,1000}"|-?\d{1,100}(?:\.\d{1,100})?)(?= is not (?:a valid time\. |a duration\. |a number\. Specify |an awakeable id))/g;
const ARGUMENT_AFTER_REASON =
  /(?<=UsageError: .{0,300}(?:, but (?:got|is) |at index \d+ \()|retryAfter of a RetryableError: )(?:"(?:[^"\\]|\\.){0,1000}"|-?\d{1,100}(?:\.\d{1,100})?)/g;

type DetailedMessage = { readonly message: string; readonly details?: string | undefined };

/** Returns the message in the form in which it is stored. */
export function messageWithDetails({ message, details }: DetailedMessage): string {
  return details ? `${message}\n${DETAILS_LABEL}${details}` : message;
}

/** `code` is the error code that was recorded with the message, if there is one. */
export function redactMessage(message: string, code = ""): string {
  const kept = hideEnd(message, code)
    .replace(ARGUMENT_BEFORE_REASON, '"…"')
    .replace(ARGUMENT_AFTER_REASON, '"…"');
  if (kept.includes(UNSTORABLE)) return kept.replace(UNSTORABLE_PATH, "[…]");
  // A message that was truncated inside a long path has lost the phrase that ends the path.
  return kept.replace(/(?<=\bUnstorableValueError): .*/s, HIDDEN);
}

function hideEnd(message: string, code: string): string {
  const label = message.indexOf(DETAILS_LABEL);
  if (label >= 0) return hideFrom(message, label);
  const start = PREFIX.exec(message)?.[0].length ?? 0;
  if (code === "journal-mismatch" && !OWN_MISMATCH.test(message.slice(start)))
    return `${message.slice(0, start)}The code no longer matches the journal${HIDDEN}`;
  const colon = VALIDATION_CODES.has(code) ? message.indexOf(": ", start) : -1;
  let end = colon < 0 ? message.length : colon;
  for (const phrase of PHRASES) {
    const match = phrase.exec(message);
    if (match !== null) end = Math.min(end, match.index + match[0].length);
  }
  return end < message.length ? hideFrom(message, end) : message;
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
