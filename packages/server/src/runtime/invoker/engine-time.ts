import { encodeMessage, MessageType, type SdkMessage } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import type { EncodedSdkMessage } from "./truncate-failure.ts";

/** Differences between engine time and the wall clock up to this value are ignored. */
const ROUNDING_MS = 2;
/** The largest timestamp that the protocol can represent. It means "never". */
const NEVER = Number.MAX_SAFE_INTEGER;

/**
 * Converts the timestamp in a message to engine time.
 *
 * Handlers use their own wall clock to compute when a sleep ends or a delayed call starts. That clock may differ from this
 * machine's, or be adjusted while the message is in transit. If the handler also sent the duration, the engine therefore
 * adds the duration to its own time. Otherwise the engine assumes that both wall clocks agree, and adds its own offset from
 * the wall clock.
 */
export function messageToEngineTime(
  sent: EncodedSdkMessage,
  clock: Pick<EngineClock, "now" | "aheadOfWall">,
): EncodedSdkMessage {
  const { message } = sent;
  if (!hasTimestamp(message)) return sent;
  const { afterMs, ...recorded } = message;
  if (afterMs !== undefined) return encoded(withTime(recorded, clock.now() + afterMs));
  const ahead = clock.aheadOfWall;
  return ahead <= ROUNDING_MS ? sent : encoded(withTime(recorded, timeOf(message) + ahead));
}

type Timed = Extract<
  SdkMessage,
  { readonly type: typeof MessageType.Sleep | typeof MessageType.OneWayCall | typeof MessageType.Reschedule }
>;

function hasTimestamp(message: SdkMessage): message is Timed {
  switch (message.type) {
    case MessageType.Sleep:
      return true;
    case MessageType.OneWayCall:
    case MessageType.Reschedule:
      // 0 means "immediately".
      return message.invokeAt !== 0;
    default:
      return false;
  }
}

function timeOf(message: Timed): number {
  return message.type === MessageType.Sleep ? message.wakeUpAt : message.invokeAt;
}

function withTime(message: Timed, time: number): Timed {
  const at = Math.min(time, NEVER);
  return message.type === MessageType.Sleep ? { ...message, wakeUpAt: at } : { ...message, invokeAt: at };
}

function encoded(message: Timed): EncodedSdkMessage {
  return { message, body: encodeMessage(message) };
}
