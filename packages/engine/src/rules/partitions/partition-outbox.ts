/**
 * The outboxes of a partition, one for each other partition. A message is stored in the record that causes it, and is removed
 * only after its receiver has durably applied it. A crash on either side therefore cannot lose a message.
 */
import { encodePartitionMessage } from "../../codec/partition-message-codec.ts";
import type { PartitionMessage } from "../../partition-rows.ts";
import { PARTITION_OUTBOX_BYTES_MAX, PARTITION_OUTBOX_MESSAGES_MAX } from "../../settings.ts";
import { partitionOutboxKey } from "../../tables/partition-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext, Rejection } from "../core/apply-context.ts";
import { takeUnsentCancelClock } from "./cancel-event-vector-clock.ts";

export function sendToPartition(context: ApplyContext, to: number, message: PartitionMessage): void {
  const clock = takeUnsentCancelClock(context.tables, to);
  if (clock !== undefined) sendToPartition(context, to, { kind: "cancel-clock", clock });
  const { partitions } = context.tables;
  const link = partitions.editLink(to);
  const bytes = encodePartitionMessage(message, context.at);
  partitions.messages.insert(partitionOutboxKey(to, link.tail), bytes, true);
  link.tail += 1;
  link.bytes += bytes.length;
  // A caller usually waits only for the result, which can then share a record with the callee's ID.
  const isDeferrable =
    message.kind === "reply" && message.requester.kind === "call" && message.result === undefined;
  context.effects.push({ kind: "send-messages", to, tail: link.tail, isDeferrable });
}

/** Removes the messages up to a number. The proposer bounds how many that are. */
export function trimAckedOutbox({ partitions }: Tables, to: number, acknowledged: number): void {
  if (acknowledged < partitions.link(to).head) return;
  const link = partitions.editLink(to);
  for (; link.head <= acknowledged; link.head++) {
    link.bytes -= partitions.message(to, link.head).length;
    partitions.messages.delete(partitionOutboxKey(to, link.head));
  }
}

/** Rejects new work for a partition whose outbox is full. Messages about existing work are never rejected. */
export function rejectFullOutbox({ partitions }: Tables, to: number): Rejection | undefined {
  const { head, tail, bytes } = partitions.link(to);
  if (tail - head < PARTITION_OUTBOX_MESSAGES_MAX && bytes < PARTITION_OUTBOX_BYTES_MAX) return undefined;
  return {
    code: "overloaded",
    message: `Partition ${to} has not yet accepted ${tail - head} messages (${bytes} bytes) from this partition`,
  };
}
