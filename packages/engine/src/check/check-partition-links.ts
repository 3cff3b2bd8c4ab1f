/** Checks that the partitions of one installation belong together, and agree about the messages between them. */
import { readPartitionMessageTime } from "../codec/partition-message-codec.ts";
import type { PartitionLayout, OwnPartition } from "../partition-placement.ts";
import type { PartitionLinkRow } from "../partition-rows.ts";
import { partitionOutboxKey } from "../tables/partition-tables.ts";
import type { Tables } from "../tables/tables.ts";

type LinkEnd = Readonly<PartitionLinkRow> & {
  /** The time at which each message in the outbox was sent. */
  readonly sentAt: ReadonlyArray<number | undefined>;
};

/** A partition's side of all its links. It stays valid after the partition's store is closed. */
export type PartitionLinkSnapshot = {
  readonly placement: OwnPartition | undefined;
  readonly links: ReadonlyMap<number, LinkEnd>;
};

const UNUSED: LinkEnd = { head: 1, tail: 1, bytes: 0, received: 0, receivedSentAt: 0, sentAt: [] };

export function readPartitionLinks({ partitions }: Tables): PartitionLinkSnapshot {
  const links = partitions.others.map((to): [number, LinkEnd] => {
    const link = partitions.link(to);
    const sentAt = Array.from({ length: link.tail - link.head }, (_, index) => {
      const message = partitions.messages.get(partitionOutboxKey(to, link.head + index));
      return message && readPartitionMessageTime(message as Uint8Array);
    });
    return [to, { ...link, sentAt }];
  });
  return { placement: partitions.placement, links: new Map(links) };
}

/** Yields the problems. `ends` lacks the partitions that cannot be read. */
export function* checkLinkInvariants(
  layout: PartitionLayout,
  ends: ReadonlyMap<number, PartitionLinkSnapshot>,
): Generator<string, void, void> {
  for (const [from, { placement, links }] of ends) {
    // A partition that has never started has no placement.
    if (
      placement !== undefined &&
      (placement.partition !== from || placement.slots.join() !== layout.slots.join())
    )
      yield `The directory of partition ${from} contains partition ${placement.partition} of ${placement.count}`;
    for (const [to, receiver] of ends) {
      const { head, tail, sentAt } = links.get(to) ?? UNUSED;
      const { received, receivedSentAt } = receiver.links.get(from) ?? UNUSED;
      const cause = "The two partitions are from different times";
      if (received < head - 1)
        yield `Partition ${to} lacks the messages ${received + 1} to ${head - 1} from partition ${from}. ${cause}`;
      else if (received >= tail || (received >= head && sentAt[received - head] !== receivedSentAt))
        yield `Partition ${to} has applied message ${received}, which partition ${from} has not sent. ${cause}`;
    }
  }
}
