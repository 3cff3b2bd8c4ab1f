/** Reads the stored input of scheduled runs, of raw handlers and of handlers that have a verifier. */
import {
  decodeValue,
  type InputCommand,
  hasEncodedBytesPrefix,
  isEncrypted,
  requireRawBytes,
  SCHEDULE_NAME_HEADER,
  toScheduleJson,
  encodeScheduleInput,
  WEBHOOK_VERIFIED_HEADER,
} from "@holdfast/protocol";

import type { RuntimeHandler } from "../definition/runtime-definition.ts";
import { UnencryptedValueError } from "../errors.ts";
import { callInputLocation } from "../replay/session-codec.ts";
import type { HandlerSession } from "../replay/session.ts";

export function isVerifiedWebhook({ headers }: InputCommand): boolean {
  return headers.some(([name]) => name === WEBHOOK_VERIFIED_HEADER);
}

/**
 * Returns true if the input bypasses the codec. A webhook provider has no codec, so a handler that declares `raw` or
 * `verify` accepts the default encoding, even if an encrypting codec rejects it for other handlers. Verified JSON still goes
 * through a codec that does not encrypt, like the JSON of any other HTTP caller, and so does the ciphertext of a caller with the key.
 */
export function inputBypassesCodec(
  { environment }: HandlerSession,
  handler: RuntimeHandler,
  input: InputCommand,
): boolean {
  if (handler.isRaw) return hasEncodedBytesPrefix(input.value);
  return (
    handler.options.verify !== undefined &&
    environment.codec.isRandomized === true &&
    isVerifiedWebhook(input) &&
    !isEncrypted(input.value)
  );
}

/** Returns the value of `ctx.rawInput`. It never shares memory with the journal. */
export function readRawInput(
  session: HandlerSession,
  handler: RuntimeHandler,
  input: InputCommand,
): Uint8Array {
  if (!handler.isRaw) return new Uint8Array(input.value);
  if (input.value.length === 0 || inputBypassesCodec(session, handler, input))
    return requireRawBytes(decodeValue(input.value));
  return requireRawBytes(session.values.decode(input.value, callInputLocation(session.start, session.start)));
}

/**
 * Decodes the input of a scheduled run. The engine has no codec, so this input is never encrypted. Two kinds of input are
 * safe to accept unencrypted, because the sender cannot control their content: an empty input, and an input that is declared
 * in the handler's own schedule. `decode` reads the input with the codec.
 */
export function decodeScheduledInput(
  handler: RuntimeHandler,
  input: InputCommand,
  decode: () => unknown,
): unknown {
  // Callers cannot forge this header, because the ingress strips it from their requests.
  if (!input.headers.some(([name]) => name === SCHEDULE_NAME_HEADER)) return decode();
  if (input.value.length === 0) return undefined;
  try {
    return decode();
  } catch (error) {
    if (error instanceof UnencryptedValueError && isDeclared(handler, input.value))
      return decodeValue(input.value);
    throw error;
  }
}

function isDeclared({ options }: RuntimeHandler, bytes: Uint8Array): boolean {
  const text = new TextDecoder().decode(bytes);
  return [options.schedule ?? []]
    .flat()
    .some(
      (schedule) =>
        text === encodeScheduleInput(schedule.input) ||
        text === JSON.stringify(toScheduleJson(schedule).input),
    );
}
