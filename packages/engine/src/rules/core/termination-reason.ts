/** Distinguishes cancellations, kills, displaced calls and rejected inputs from other failures. */
import {
  type CancelReason,
  type Failure,
  INPUT_INVALID_CODE,
  readCancelReason,
  type Result,
} from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";

/** The HTTP status of a cancelled, killed or displaced invocation. */
const CONFLICT = 409;

/** The error codes of calls that a debounce or a singleton displaced. */
const DISPLACED: ReadonlySet<string> = new Set(["superseded", "dropped"]);

/**
 * Restate's protocol identifies a cancellation and a kill only by their messages, and its SDKs forward only the status and message
 * of a callee's failure. These strings are therefore part of the protocol and of the stored format, and must not be reworded.
 */
const PROTOCOL_MESSAGE = /^(?:cancell?ed|killed)$|^Superseded by |^Dropped: /i;

type Ended = Readonly<Pick<Invocation, "result" | "cancelledInAttempt" | "extras">>;

/** Returns true if the invocation failed, and did not end by request or because it lost a race. */
export function hasFailedPermanently(row: Ended): boolean {
  return row.result?.kind === "failure" && !wasTerminated(row) && invocationCancelReason(row) !== "race";
}

export function invocationCancelReason({ result, extras }: Ended): CancelReason | undefined {
  return result?.kind === "failure" ? (readCancelReason(result.failure) ?? extras?.cancelReason) : undefined;
}

/** Returns true if the invocation or its callee was cancelled, killed, or displaced by a debounce or a singleton. */
export function wasTerminated(row: Ended): boolean {
  const { result, cancelledInAttempt } = row;
  if (result?.kind !== "failure" || hasTimedOut(row)) return false;
  const { code, message } = result.failure;
  const reason = readCancelReason(result.failure);
  if (reason !== undefined) return reason === "request" || reason === "caller" || reason === "callee";
  // A handler may wrap the cancellation in an error of its own, which has no known code.
  if (cancelledInAttempt > 0 && (code === CONFLICT || /cancel/i.test(message))) return true;
  return code === CONFLICT && (wasSupersededInGroup(result.failure) || PROTOCOL_MESSAGE.test(message));
}

/**
 * Returns true if a debounce or a singleton displaced the call. The engine's own failures have only a code in their
 * metadata, whereas a user's error with the same code also has a name.
 */
export function wasSupersededInGroup({ metadata = [] }: Failure): boolean {
  const [key, code = ""] = metadata[0] ?? [];
  return metadata.length === 1 && key === "holdfast.code" && DISPLACED.has(code);
}

/** Returns true if the invocation failed because of its own deadline or that of a callee. */
export function hasTimedOut(row: Ended): boolean {
  const reason = invocationCancelReason(row);
  return reason === "timeout" || reason === "callee-timeout";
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
