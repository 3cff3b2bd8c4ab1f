/** Builds the input of a failure handler. A codec binds the stored value to the failed handler, not to this one. */
import {
  readAbandonedSteps,
  toStopDetails,
  decodeValue,
  detectKillOrCancel,
  FAILURE_HEADER,
  isStoredBytes,
  toRawBytes,
  type Failure,
  type FailureHeader,
  type InputCommand,
} from "@holdfast/protocol";

import { decodeEvents, triggeringEvents, isEventBatch } from "../context/event-input.ts";
import { bypassesCodec, decodeScheduledInput } from "../context/stored-input.ts";
import type { DefinedHandler, Definition } from "../definition/definition.ts";
import type { FailedInvocation } from "../definition/failure-options.ts";
import { PauseError, UnencryptedValueError } from "../errors.ts";
import { failureToError, errorText } from "../replay/error-conversion.ts";
import { inputLocation } from "../replay/session-codec.ts";
import type { Session } from "../replay/session.ts";

export function readFailureHeader({ headers }: InputCommand): FailureHeader | undefined {
  const header = headers.find(([name]) => name === FAILURE_HEADER);
  return header === undefined ? undefined : (JSON.parse(header[1]) as FailureHeader);
}

export function decodeFailedInvocation(
  session: Session,
  definitions: readonly Definition[],
  header: FailureHeader,
  input: InputCommand,
): FailedInvocation {
  const { invocationId, service, handler, key } = header;
  const failed = { invocationId, service, handler, key, failure: describeFailure(header.failure) };
  const defined = definitions.find(({ name }) => name === service)?.handlers.get(handler);
  try {
    const value = decodeOriginal(session, defined, header, input);
    return { ...failed, input: header.isRaw === true ? (toRawBytes(value) ?? value) : value };
  } catch (error) {
    // A missing decryption key can be restored. Any other error is permanent, and may be the reason for the failure.
    if (error instanceof PauseError && !(error instanceof UnencryptedValueError)) throw error;
    return { ...failed, input: undefined, inputError: errorText(error) };
  }
}

/** Only the failed handler's definition can exempt JSON from an encrypting codec, because the header is not authenticated. */
function decodeOriginal(
  session: Session,
  defined: DefinedHandler | undefined,
  header: FailureHeader,
  input: InputCommand,
): unknown {
  const events = triggeringEvents(input);
  if (events !== undefined)
    return decodeEvents(session, header.takesBatches === true || isEventBatch(events), events, input.value);
  const decode = (): unknown =>
    session.environment.codec.decode(input.value, inputLocation(header, session.start));
  if (defined === undefined)
    return header.isRaw === true && isStoredBytes(input.value) ? decodeValue(input.value) : decode();
  return bypassesCodec(session, defined, input)
    ? decodeValue(input.value)
    : decodeScheduledInput(defined, input, decode);
}

function describeFailure(failure: Failure): FailedInvocation["failure"] {
  const { name, message, code, status, data } = failureToError(failure);
  const { cancelReason } = toStopDetails(failure);
  const fallback =
    detectKillOrCancel(failure) ?? (cancelReason === undefined ? "invocation-failed" : "cancelled");
  return {
    name,
    message,
    code: typeof code === "string" ? code : fallback,
    status,
    ...(data === undefined ? {} : { data }),
    ...(cancelReason && { cancelReason }),
    abandonedSteps: readAbandonedSteps(failure),
  };
}
