/**
 * The only code that derives an ending from a message. It serves the failures that were stored before endings were recorded, and
 * those of Restate's SDKs. Stored logs depend on its results.
 */
import {
  detectKillOrCancel,
  type Failure,
  INPUT_INVALID_CODE,
  type InvocationEnding,
  readCancelReason,
  type Result,
} from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";

/** The HTTP status of a cancelled, killed or displaced invocation. */
export const STOPPED_STATUS = 409;

/** The endings of calls that a debounce or a singleton displaced, by error code. */
const DISPLACED: ReadonlyMap<string, InvocationEnding> = new Map([
  ["superseded", "replaced"],
  ["dropped", "dropped"],
]);

/**
 * Restate's protocol identifies a cancellation and a kill only by their messages, and its SDKs forward only the status and message
 * of a callee's failure. These strings are therefore part of the protocol and of the stored format, and must not be reworded.
 */
const PROTOCOL_MESSAGE = /^(?:cancell?ed|killed)$|^Superseded by |^Dropped: /i;

export function inferEnding(
  { cancelledInAttempt, extras }: Readonly<Pick<Invocation, "cancelledInAttempt" | "extras">>,
  failure: Failure,
): InvocationEnding {
  const stated = readCancelReason(failure);
  const reason = stated ?? extras?.cancelReason;
  if (reason === "timeout" || reason === "callee-timeout") return "timed-out";
  if (stated !== undefined) return stated === "race" || stated === "failure" ? "failed" : "cancelled";
  const { code, message } = failure;
  // A handler may wrap the cancellation in an error of its own, which has no known code.
  if (code !== STOPPED_STATUS)
    return cancelledInAttempt > 0 && /cancel/i.test(message) ? "cancelled" : "failed";
  const isCancelled = cancelledInAttempt > 0 || PROTOCOL_MESSAGE.test(message);
  return detectKillOrCancel(failure) ?? displacedEnding(failure) ?? (isCancelled ? "cancelled" : "failed");
}

/** Returns the error code that a client receives for a failure without one. `name` is the recorded class of the error. */
export function inferErrorCode(
  { code, message }: Failure,
  name: string | undefined,
): "invocation-failed" | "cancelled" | "killed" {
  const isFromEngine = code === STOPPED_STATUS && name === undefined;
  if (isFromEngine && message === "killed") return "killed";
  if (name === "CancelledError" || (isFromEngine && /^cancell?ed$/i.test(message))) return "cancelled";
  return "invocation-failed";
}

/** The engine's own failures have only a code in their metadata, whereas a user's error with the same code also has a name. */
export function displacedEnding({ metadata = [] }: Failure): InvocationEnding | undefined {
  const [key, code = ""] = metadata[0] ?? [];
  return metadata.length === 1 && key === "holdfast.code" ? DISPLACED.get(code) : undefined;
}

/**
 * Restate's SDKs identify a rejected input only by its message. These are the messages of the TypeScript, Go, Python and Rust
 * SDKs.
 */
const RESTATE_TEXT =
  /^(?:\[\d+\] )?(?:Failed to deserialize input|request could not be decoded into handler input type|Unable to parse an input argument|Cannot decode input payload)/;

/** Recognizes the failure that an SDK reports when it rejects a handler's input before calling the handler. */
export function isInputRejection(result: Result | undefined, isRestate: boolean): boolean {
  if (result?.kind !== "failure") return false;
  const { code, message, metadata = [] } = result.failure;
  if (isRestate) return RESTATE_TEXT.test(message);
  return (
    code === 400 && metadata.some(([key, value]) => key === "holdfast.code" && value === INPUT_INVALID_CODE)
  );
}
