/** Describes an error that ends a replay check, and determines the verdict when there is no baseline. */
import {
  VERSION_GUARD_HINT,
  INPUT_INVALID_CODE,
  INPUT_SCHEMA_HINT,
  truncateText,
  type ErrorMessage,
  type ReplayFinding,
} from "@holdfast/protocol";

import {
  isError,
  isPauseError,
  toSafelyReadableError,
  asTerminalError,
  safeString,
  UsageError,
} from "../errors.ts";
import { errorString, errorStack, firstUserFrame } from "../replay/error-conversion.ts";
import type { SchemaMismatch } from "../replay/schema-notes.ts";
import type { LookAheadThrownError } from "./look-ahead.ts";
import { NO_BASELINE_HINT, stackFrameLocation } from "./replay-findings.ts";

export interface ReplayFailure {
  readonly thrown: LookAheadThrownError;
  /** False if the handler never sees the error, because the failure is a command that the server would reject. */
  readonly isThrown: boolean;
  /** The objection to use if the journal proves that earlier code got past this point. */
  readonly certain: ReplayFinding;
  /** The objection to use if the current code is not available for comparison, and might fail at this point too. */
  readonly alone: ReplayFinding;
}

const MESSAGE_LENGTH_MAX = 1_000;
/** The names of errors that indicate a programming mistake, which a retry cannot fix. */
const MISTAKES: ReadonlySet<string> = new Set(["TypeError", "ReferenceError", "RangeError", "SyntaxError"]);

export function replayFailureOfThrown(thrown: unknown): ReplayFailure {
  const terminal = asTerminalError(toSafelyReadableError(thrown));
  const error = terminal ?? toSafelyReadableError(thrown);
  const name = isError(error) ? safeString(error.name) : "an error";
  const message = truncateText(errorString(error), MESSAGE_LENGTH_MAX);
  const place = stackFrameLocation(firstUserFrame(errorStack(error)));
  const described = {
    thrown: { name, message, ...place, isTerminal: terminal !== undefined },
    isThrown: true,
  };
  const reason = `the new code throws ${name}`;
  const edit = terminal === undefined ? adviceForThrown(error) : VERSION_GUARD_HINT;
  const certain: ReplayFinding = { kind: "stops", cause: "throws", ...place, reason, edit, detail: message };
  if (MISTAKES.has(name) || isPauseError(error)) return { ...described, certain, alone: certain };
  const alone: ReplayFinding = {
    ...certain,
    kind: "cannot-tell",
    cause: "no-baseline",
    reason: `${reason}, and the current code is not available for comparison`,
    edit: NO_BASELINE_HINT,
  };
  return { ...described, certain, alone };
}

function adviceForThrown(error: unknown): string {
  return error instanceof UsageError
    ? "Follow the advice in the error's message"
    : "Change the code to accept inputs, results and state in the format in which they were stored";
}

/** Describes an error from the handler, or from the SDK when it rejects the input. */
export function replayHandlerError(error: unknown, isCalled: boolean): ReplayFailure {
  const failed = replayFailureOfThrown(error);
  if (isCalled || asTerminalError(error)?.code !== INPUT_INVALID_CODE) return failed;
  return withSchema(failed, { what: "the input", detail: failed.thrown.message ?? "" });
}

/** Describes a failed attempt. `error` is absent if the session itself failed the attempt. */
export function failureOfReplay(
  { message }: ErrorMessage,
  error: unknown,
  mismatch: SchemaMismatch | undefined,
): ReplayFailure {
  const failed = replayFailureOfThrown(error ?? message);
  return mismatch === undefined ? failed : withSchema(failed, mismatch);
}

function withSchema(failed: ReplayFailure, { what, detail }: Omit<SchemaMismatch, "message">): ReplayFailure {
  const reason = `${what} does not match the new schema`;
  const certain: ReplayFinding = { kind: "stops", cause: "schema", reason, edit: INPUT_SCHEMA_HINT, detail };
  return { ...failed, certain, alone: certain };
}

/**
 * Describes a call that the callee would reject with status 400. If the call is a send, the calling handler never sees that
 * failure.
 */
export function invalidCallReplayFailure(
  { service, handler }: { service: string; handler: string },
  detail: string,
): ReplayFailure {
  const reason = `the new code calls ${service}/${handler} with an input that does not match that handler's schema`;
  const edit = `Update the call. ${INPUT_SCHEMA_HINT}`;
  const certain: ReplayFinding = { kind: "stops", cause: "schema", reason, edit, detail };
  const thrown = { name: "InputRejected", message: reason, isTerminal: false };
  return { thrown, isThrown: false, certain, alone: certain };
}

export function missingCalleeReplayFailure({
  service,
  handler,
}: {
  service: string;
  handler: string;
}): ReplayFailure {
  const reason = `the new code calls ${service}/${handler}, but does not define that handler`;
  const edit = "Keep the handler under this name, or update the call";
  const certain: ReplayFinding = { kind: "stops", cause: "handler-gone", reason, edit };
  const thrown = { name: "HandlerNotFound", message: reason, isTerminal: false };
  return { thrown, isThrown: false, certain, alone: certain };
}
