/** The part of the model's state that exists only with several partitions: links, messages, requests and deferred tasks. */

import type { PartitionMessage, RecordBody } from "@holdfast/engine";

export type MessageOf<Kind extends PartitionMessage["kind"]> = Extract<
  PartitionMessage,
  { readonly kind: Kind }
>;

/** A message between partitions. A `configure` message contains its record in decoded form. */
export type ModelMessage =
  | Exclude<PartitionMessage, { readonly kind: "configure" }>
  | { readonly kind: "configure"; readonly change: RecordBody };

/** Both directions of the exchange with one other partition. Messages are numbered from 1. */
export type ModelLink = {
  /** The number of the last message that the other partition has acknowledged. */
  acknowledged: number;
  /** The messages after that number. */
  readonly outbox: ModelMessage[];
  /** The number of the last applied message from the other partition. */
  received: number;
};

export type Requester = MessageOf<"reply">["requester"];

/** A command that waits for a reply from the partition of the invocation `target`. */
export type ModelRequest = Requester & { readonly target: string };

/** A deferred task. `stack` names the timer that runs it. */
export type ModelTask = Pick<MessageOf<"task">, "task" | "by" | "reason"> & { readonly stack: string };
