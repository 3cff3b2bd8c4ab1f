/**
 * Earlier versions of the SDK parsed "1M" as one minute. That duration is now rejected as ambiguous, but existing journals
 * must still replay. Recorded commands therefore keep the old meaning. Only new commands are rejected.
 */
import { parseDuration, parseStoredDuration } from "@holdfast/protocol";

import type { Session } from "../replay/session.ts";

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
 * Keeps the old meaning of ambiguous durations if the session's next command is already recorded. `given` is a duration or
 * an options object for that command.
 */
export function withRecordedDurations<Given>(session: Session, given: Given): Given {
  return given === undefined || session.peekRecorded() === undefined ? given : (unambiguous(given) as Given);
}

/** Converts ambiguous durations to explicit milliseconds. Returns `given` unchanged if it contains none. */
function unambiguous(given: unknown): unknown {
  if (typeof given === "string") {
    const size = given.trim().replace(/^[+-]/, "");
    const ms = parseDuration(size) === undefined ? parseStoredDuration(size) : undefined;
    return ms === undefined ? given : given.replace(size, `${ms}ms`);
  }
  if (typeof given !== "object" || given === null) return given;
  let options = given as Readonly<Record<string, unknown>>;
  for (const name of DURATION_OPTIONS) {
    const [value, replaced] = [options[name], unambiguous(options[name])];
    if (!Object.is(value, replaced)) options = { ...options, [name]: replaced };
  }
  return options;
}
