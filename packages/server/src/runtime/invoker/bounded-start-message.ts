import type { StartMessage } from "@holdfast/protocol";

/**
 * Returns the Start message, without the state if the state exceeds half of the message size limit. The handler then fetches
 * state on demand.
 */
export function boundedStartMessage(start: StartMessage, messageBytesMax: number): StartMessage {
  let bytes = 0;
  for (const [key, value] of start.state) bytes += key.length + value.length;
  return bytes <= messageBytesMax / 2 ? start : { ...start, state: [], partialState: true };
}
