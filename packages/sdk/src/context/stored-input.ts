/** Reads the stored input of raw handlers and of handlers that have a verifier. */
import {
  decodeValue,
  isStoredBytes,
  requireRawBytes,
  VERIFIED_HEADER,
  type InputCommand,
} from "@holdfast/protocol";

import type { DefinedHandler } from "../definition/definition.ts";
import { inputLocation } from "../replay/session-codec.ts";
import type { Session } from "../replay/session.ts";

export function isVerifiedInput({ headers }: InputCommand): boolean {
  return headers.some(([name]) => name === VERIFIED_HEADER);
}

/**
 * Returns true if the input bypasses the codec. A webhook provider has no codec, so a handler that declares `raw` or
 * `verify` accepts the default encoding, even if an encrypting codec rejects it for other handlers. Verified JSON still goes
 * through a codec that does not encrypt, like the JSON of any other HTTP caller.
 */
export function bypassesCodec(
  { environment }: Session,
  handler: DefinedHandler,
  input: InputCommand,
): boolean {
  if (handler.isRaw) return isStoredBytes(input.value);
  return (
    handler.options.verify !== undefined && environment.codec.isRandomized === true && isVerifiedInput(input)
  );
}

/** Returns the value of `ctx.rawInput`. It never shares memory with the journal. */
export function readRawInput(session: Session, handler: DefinedHandler, input: InputCommand): Uint8Array {
  if (!handler.isRaw) return new Uint8Array(input.value);
  if (input.value.length === 0 || bypassesCodec(session, handler, input))
    return requireRawBytes(decodeValue(input.value));
  return requireRawBytes(session.values.decode(input.value, inputLocation(session.start, session.start)));
}
