/**
 * Earlier versions of the SDK parsed "1M" as one minute. That duration is now rejected as ambiguous, but existing journals
 * must still replay. Recorded commands therefore keep the old meaning. Only new commands are rejected.
 */
import { parseDuration, parseLegacyDuration } from "@holdfast/protocol";

import type { HandlerSession } from "../replay/session.ts";

/** Options that contain a duration or nested options. */
const DURATION_OPTIONS = [
  "timeout",
  "stopTimeout",
  "retry",
  "initial",
  "max",
  "undo",
  "expireAfter",
  "debounce",
  "debounceMax",
];

/**
 * Keeps the old meaning of ambiguous durations if the session's next command is already recorded. `input` is a duration or
 * an options object for that command.
 */
export function keepLegacyDurations<Input>(session: HandlerSession, input: Input): Input {
  return input === undefined || session.peekRecorded() === undefined ? input : (unambiguous(input) as Input);
}

/** Converts ambiguous durations to explicit milliseconds. Returns `input` unchanged if it contains none. */
function unambiguous(input: unknown): unknown {
  if (typeof input === "string") {
    const size = input.trim().replace(/^[+-]/, "");
    const ms = parseDuration(size) === undefined ? parseLegacyDuration(size) : undefined;
    return ms === undefined ? input : input.replace(size, `${ms}ms`);
  }
  if (typeof input !== "object" || input === null) return input;
  let options = input as Readonly<Record<string, unknown>>;
  for (const name of DURATION_OPTIONS) {
    const [value, replaced] = [options[name], unambiguous(options[name])];
    if (!Object.is(value, replaced)) options = { ...options, [name]: replaced };
  }
  return options;
}
