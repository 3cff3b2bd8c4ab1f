/** Applies the writes of invocations in other partitions. See `rules/remote-streams.ts`. */
import type { Fold } from "../rules/fold.ts";
import { sendMessage } from "../rules/partition-outbox.ts";
import { confirmWriter } from "../rules/remote-streams.ts";
import { appendItems, closeIn, endIn } from "../rules/streams.ts";
import type { StreamMessage } from "../sequence-rows.ts";

export function applyStreamMessage(fold: Fold, from: number, message: StreamMessage): void {
  if (message.kind === "stream-joined") return confirmWriter(fold, message);
  const { key, writer } = message;
  if (message.kind === "stream-close") return closeIn(fold, key, writer, message.outcome, message.step);
  if (message.kind === "stream-end") return endIn(fold, key, writer, message.outcome);
  const { lengths, bytes, request, step } = message;
  let end = 0;
  const items = lengths.map((length) => bytes.subarray(end, (end += length)));
  const written = appendItems(fold, key, writer, { ...message, items }, step);
  if (written !== undefined && request !== undefined)
    sendMessage(fold, from, { kind: "stream-joined", writer, request, written });
}
