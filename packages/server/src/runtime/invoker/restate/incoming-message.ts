import {
  decodeMessage,
  encodeMessage,
  ErrorBehavior,
  isCommandType,
  MessageType,
  messageTypeName,
  ProtocolError,
  readRestateFuture,
  readRestateSuspension,
  type AwaitingMessage,
  type SdkMessage,
} from "@holdfast/protocol";

import type { EncodedSdkMessage } from "../truncate-failure.ts";
import { NON_RESTATE_MESSAGE_TYPES } from "./outgoing-journal.ts";
import { supportsFutures } from "./protocol-versions.ts";
import type { RestateFrame } from "./restate-frame.ts";

/** The message type that reports what a handler is waiting for. It is used only for display and can be very frequent. */
const AWAITING_ON = 0x0006;
/** The number of the field that contains the tree of futures. */
const AWAITED = 1;
/** A flag on a proposal that requests a separate acknowledgement message instead of the completion. */
export const WANTS_ACK_FLAG = 0x8000;

export function isAwaitingOnFrame({ type, flags }: RestateFrame, version: number): boolean {
  return type === AWAITING_ON && flags === 0 && supportsFutures(version);
}

/** Decodes an `AWAITING_ON` message. Returns undefined if the message is malformed, which does not end the attempt. */
export function decodeAwaitingOn(body: Uint8Array): AwaitingMessage | undefined {
  try {
    return { type: MessageType.Awaiting, ...readRestateFuture(body, AWAITED) };
  } catch {
    return undefined;
  }
}

/** Decodes the message in a frame. Throws a `ProtocolError` that describes the problem. */
export function decodeRestate({ type, flags, body }: RestateFrame, version: number): EncodedSdkMessage {
  if (!isSentBySdks(type)) {
    throw new ProtocolError("message-type-unknown", `An SDK is not allowed to send ${messageTypeName(type)}`);
  }
  if (flags !== 0 && !(flags === WANTS_ACK_FLAG && mayWantAck(type, version))) {
    // Reject flags that this protocol version does not define. Ignoring them is not safe: an SDK that requested an
    // unsupported acknowledgement would wait forever.
    throw new ProtocolError(
      "value-invalid",
      `${messageTypeName(type)} has the flags 0x${flags.toString(16)}, which this protocol version does not define`,
    );
  }
  return supportsFutures(version) ? readWithFutures(type, body) : readWithoutFutures(type, body);
}

function mayWantAck(type: number, version: number): boolean {
  return type === MessageType.ProposeRunCompletion && supportsFutures(version);
}

function readWithoutFutures(type: number, body: Uint8Array): EncodedSdkMessage {
  const message = decodeMessage(type, body) as SdkMessage;
  if (message.type !== MessageType.Error) return { message, body };
  // Before version 7, an SDK cannot choose what happens after the error.
  const error = { ...message, behavior: ErrorBehavior.Retry };
  return { message: error, body: message.behavior === ErrorBehavior.Retry ? body : encodeMessage(error) };
}

/** Decodes a message and converts it to the log format, which is the same for all protocol versions. */
function readWithFutures(type: number, body: Uint8Array): EncodedSdkMessage {
  if (type === MessageType.Suspension) {
    const message = readRestateSuspension(body);
    return { message, body: encodeMessage(message) };
  }
  return { message: decodeMessage(type, body) as SdkMessage, body };
}

function isSentBySdks(type: number): boolean {
  switch (type) {
    case MessageType.Suspension:
    case MessageType.Error:
    case MessageType.End:
    case MessageType.ProposeRunCompletion:
      return true;
    default:
      // Unknown commands are rejected during decoding.
      return isCommandType(type) && type !== MessageType.Input && !NON_RESTATE_MESSAGE_TYPES.has(type);
  }
}
