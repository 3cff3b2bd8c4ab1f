/** Applies the writes of invocations in other partitions. See `rules/remote-streams.ts`. */
import type { ApplyContext } from "../rules/fold.ts";
import { sendToPartition } from "../rules/partition-outbox.ts";
import { confirmStreamWriter } from "../rules/remote-streams.ts";
import { appendStreamItems, closeLocalStepOutput, endLocalStream } from "../rules/streams.ts";
import type { StreamMessage } from "../sequence-rows.ts";

export function applyStreamMessage(context: ApplyContext, from: number, message: StreamMessage): void {
  if (message.kind === "stream-joined") return confirmStreamWriter(context, message);
  const { key, writer } = message;
  if (message.kind === "stream-close")
    return closeLocalStepOutput(context, key, writer, message.outcome, message.step);
  if (message.kind === "stream-end") return endLocalStream(context, key, writer, message.outcome);
  const { lengths, bytes, request, step } = message;
  let end = 0;
  const items = lengths.map((length) => bytes.subarray(end, (end += length)));
  const written = appendStreamItems(context, key, writer, { ...message, items }, step);
  if (written !== undefined && request !== undefined)
    sendToPartition(context, from, { kind: "stream-joined", writer, request, written });
}
