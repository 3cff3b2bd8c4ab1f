/**
 * The outboxes of a partition, one for each other partition. A message is stored in the record that causes it, and is removed
 * only after its receiver has durably applied it. A crash on either side therefore cannot lose a message.
 */
import { encodePartitionMessage } from "../codec/partition-codec.ts";
import { OUTBOX_BYTES_MAX, OUTBOX_MESSAGES_MAX } from "../limits.ts";
import type { PartitionMessage } from "../partition-rows.ts";
import { messageKey } from "../tables/partition-tables.ts";
import type { Tables } from "../tables/tables.ts";
import { takeUnsentClock } from "./cancel-clock.ts";
import type { Fold, Refusal } from "./fold.ts";

export function sendMessage(fold: Fold, to: number, message: PartitionMessage): void {
  const clock = takeUnsentClock(fold.tables, to);
  if (clock !== undefined) sendMessage(fold, to, { kind: "cancel-clock", clock });
  const { partitions } = fold.tables;
  const link = partitions.editLink(to);
  const bytes = encodePartitionMessage(message, fold.at);
  partitions.messages.insert(messageKey(to, link.tail), bytes, true);
  link.tail += 1;
  link.bytes += bytes.length;
  // A caller usually waits only for the result, which can then share a record with the callee's ID.
  const isDeferrable =
    message.kind === "reply" && message.requester.kind === "call" && message.result === undefined;
  fold.effects.push({ kind: "send-messages", to, tail: link.tail, isDeferrable });
}

/** Removes the messages up to a number. The proposer bounds how many that are. */
export function removeAcknowledged({ partitions }: Tables, to: number, acknowledged: number): void {
  if (acknowledged < partitions.link(to).head) return;
  const link = partitions.editLink(to);
  for (; link.head <= acknowledged; link.head++) {
    link.bytes -= partitions.message(to, link.head).length;
    partitions.messages.delete(messageKey(to, link.head));
  }
}

/** Rejects new work for a partition whose outbox is full. Messages about existing work are never rejected. */
export function refuseFullOutbox({ partitions }: Tables, to: number): Refusal | undefined {
  const { head, tail, bytes } = partitions.link(to);
  if (tail - head < OUTBOX_MESSAGES_MAX && bytes < OUTBOX_BYTES_MAX) return undefined;
  return {
    code: "overloaded",
    message: `Partition ${to} has not yet accepted ${tail - head} messages (${bytes} bytes) from this partition`,
  };
}
