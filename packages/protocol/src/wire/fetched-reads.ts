/** Identifies the journals that only an SDK with fetched reads replays in their original order. See `fetched-state.ts`. */
import { decodeMessage } from "./message-codec.ts";
import { type EagerStateRead, MessageType } from "./message.ts";

export function hasFetchedReads(
  journal: ReadonlyArray<{ readonly type: number; readonly body: Uint8Array }>,
): boolean {
  return journal.some(
    ({ type, body }) =>
      (type === MessageType.GetEagerState || type === MessageType.GetEagerStateKeys) &&
      (decodeMessage(type, body) as EagerStateRead).isFetched === true,
  );
}

export const NO_FETCHED_READS_MESSAGE =
  "The journal has a read of a large state, which this SDK cannot replay. Resume the invocation on a deployment with a current Holdfast SDK";
