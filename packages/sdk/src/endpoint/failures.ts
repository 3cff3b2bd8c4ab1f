/** Describes an error that ends a replay check, and determines the verdict when there is no baseline. */
import {
  GUARD_ERROR,
  INPUT_REFUSED,
  SCHEMA_EDIT,
  shortText,
  type ErrorMessage,
  type Objection,
} from "@holdfast/protocol";

import { isError, isPauseError, readable, terminalErrorOf, textOf } from "../errors.ts";
import { messageOf, stackOf, userFrameOf } from "../replay/failure.ts";
import type { Misfit } from "../replay/schema-notes.ts";
import type { Thrown } from "./look-ahead.ts";
import { NO_BASELINE_EDIT, placed } from "./objections.ts";

export interface Failed {
  readonly thrown: Thrown;
  /** False if the handler never sees the error, because the failure is a command that the server would reject. */
  readonly isThrown: boolean;
  /** The objection to use if the journal proves that earlier code got past this point. */
  readonly certain: Objection;
  /** The objection to use if the current code is not available for comparison, and might fail at this point too. */
  readonly alone: Objection;
}

const MESSAGE_LENGTH_MAX = 1_000;
/** The names of errors that indicate a programming mistake, which a retry cannot fix. */
const MISTAKES: ReadonlySet<string> = new Set(["TypeError", "ReferenceError", "RangeError", "SyntaxError"]);

/** Describes an error that the handler threw. */
export function failureOfError(thrown: unknown): Failed {
  const terminal = terminalErrorOf(readable(thrown));
  const error = terminal ?? readable(thrown);
  const name = isError(error) ? textOf(error.name) : "an error";
  const message = shortText(messageOf(error), MESSAGE_LENGTH_MAX);
  const place = placed(userFrameOf(stackOf(error)));
  const described = {
    thrown: { name, message, ...place, isTerminal: terminal !== undefined },
    isThrown: true,
  };
  const reason = `the new code throws ${name}`;
  const edit =
    terminal === undefined
      ? "Change the code to accept inputs, results and state in the format in which they were stored"
      : GUARD_ERROR;
  const certain: Objection = { kind: "stops", cause: "throws", ...place, reason, edit, detail: message };
  if (MISTAKES.has(name) || isPauseError(error)) return { ...described, certain, alone: certain };
  const alone: Objection = {
    ...certain,
    kind: "cannot-tell",
    cause: "no-baseline",
    reason: `${reason}, and the current code is not available for comparison`,
    edit: NO_BASELINE_EDIT,
  };
  return { ...described, certain, alone };
}

/** Describes an error from the handler, or from the SDK when it rejects the input. */
export function failureOfHandler(error: unknown, isCalled: boolean): Failed {
  const failed = failureOfError(error);
  if (isCalled || terminalErrorOf(error)?.code !== INPUT_REFUSED) return failed;
  return withSchema(failed, { what: "the input", detail: failed.thrown.message ?? "" });
}

/** Describes a failed attempt. `error` is absent if the session itself failed the attempt. */
export function failureOfMessage(
  { message }: ErrorMessage,
  error: unknown,
  misfit: Misfit | undefined,
): Failed {
  const failed = failureOfError(error ?? message);
  return misfit === undefined ? failed : withSchema(failed, misfit);
}

function withSchema(failed: Failed, { what, detail }: Omit<Misfit, "message">): Failed {
  const reason = `${what} does not match the new schema`;
  const certain: Objection = { kind: "stops", cause: "schema", reason, edit: SCHEMA_EDIT, detail };
  return { ...failed, certain, alone: certain };
}

/**
 * Describes a call that the callee would reject with status 400. If the call is a send, the calling handler never sees that
 * failure.
 */
export function rejectedCall(
  { service, handler }: { service: string; handler: string },
  detail: string,
): Failed {
  const reason = `the new code calls ${service}/${handler} with an input that does not match that handler's schema`;
  const edit = `Update the call. ${SCHEMA_EDIT}`;
  const certain: Objection = { kind: "stops", cause: "schema", reason, edit, detail };
  const thrown = { name: "InputRejected", message: reason, isTerminal: false };
  return { thrown, isThrown: false, certain, alone: certain };
}

export function missingCallee({ service, handler }: { service: string; handler: string }): Failed {
  const reason = `the new code calls ${service}/${handler}, but does not define that handler`;
  const edit = "Keep the handler under this name, or update the call";
  const certain: Objection = { kind: "stops", cause: "handler-gone", reason, edit };
  const thrown = { name: "HandlerNotFound", message: reason, isTerminal: false };
  return { thrown, isThrown: false, certain, alone: certain };
}
