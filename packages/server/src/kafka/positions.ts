/** Determines the offset at which each partition of a subscription continues, and records the gaps that Kafka has caused. */

import type { Delivery, DeliveryParts, Place } from "./delivery.ts";
import type { Consumption } from "./properties.ts";
import { progressOf, START } from "./stored.ts";
import type { TopicClient, TopicLayout } from "./topic-client.ts";

export type Session = Pick<DeliveryParts, "engine" | "subscription"> & {
  readonly client: TopicClient;
  readonly layout: TopicLayout;
  readonly delivery: Delivery;
  readonly signal: AbortSignal;
};

/**
 * Returns the next offset of each partition, after it has stored the missing ones. `isCreating` returns true while the
 * request that created the subscription is still waiting for its response.
 */
export async function loadPositions(
  session: Session,
  consumption: Consumption,
  isCreating: () => boolean,
): Promise<bigint[]> {
  const { engine, subscription, client, layout, delivery, signal } = session;
  const { positions } = progressOf(subscription.id);
  if (positions.get(engine.tables, 0) === undefined) {
    const places = await firstPlaces(session, consumption, isCreating);
    // The failures come first. A crash in between then repeats a failure instead of losing it.
    await noteChangedOffsets(session, places);
    await delivery.moveTo(places, signal);
  }
  const stored = layout.leaders.map((_, partition) => positions.get(engine.tables, partition));
  // Everything in a later partition, or in a recreated topic, is newer than the subscription.
  const earliest = await client.offsets("earliest");
  const added: Place[] = [];
  const offsets: bigint[] = [];
  for (const [partition, position] of stored.entries()) {
    const start = { topicId: layout.id, partition, offset: earliest[partition] ?? 0n };
    offsets.push(position?.topicId === layout.id ? BigInt(position.next) : start.offset);
    if (position === undefined) added.push(start);
    else if (position.topicId !== layout.id) {
      const reason =
        "The topic was recreated. Records that the old topic had from this offset on were not read";
      await delivery.skip(BigInt(position.next), start, reason, signal);
    }
  }
  if (added.length > 0) await delivery.moveTo(added, signal);
  await delivery.flush();
  return offsets;
}

/** Returns the start of each partition for a new subscription. An inherited place can belong to an earlier topic. */
async function firstPlaces(
  { engine, client, layout, subscription }: Session,
  { groupId }: Consumption,
  isCreating: () => boolean,
): Promise<Place[]> {
  const { since, final } = progressOf(subscription.id).start.get(engine.tables, START) ?? {};
  // After a failed final commit, a reset cannot be distinguished from outdated offsets or from those of another consumer.
  const committed =
    groupId === undefined || final?.isCommitted === false ? [] : await client.committed(layout);
  // If any offset is known, a partition without one was added later.
  const startsAtEnd = since !== undefined && final === undefined && !committed.some((offset) => offset >= 0n);
  const bounds = await client.offsets(startsAtEnd ? "latest" : "earliest");
  // If the topic's end could not be read during the request that created the subscription, it is found by timestamp.
  const isLate = since !== subscription.createdAt || !isCreating();
  const byTime = startsAtEnd && isLate ? await client.offsets(since) : [];
  return layout.leaders.map((_, partition) => {
    const [inherited, ofGroup = -1n] = [final?.offsets[partition], committed[partition]];
    // The group's offset differs from the inherited one only if someone has changed it since the final commit.
    if (final !== undefined && inherited !== undefined && (ofGroup < 0n || ofGroup === BigInt(inherited)))
      return { topicId: final.topicId, partition, offset: BigInt(inherited) };
    const offset = [ofGroup, byTime[partition] ?? -1n].find((each) => each >= 0n) ?? bounds[partition] ?? 0n;
    return { topicId: layout.id, partition, offset };
  });
}

/**
 * Records each partition that does not start at its inherited position. The change may be unintended: after a restore, the
 * group has the offsets that this server committed after the backup.
 */
async function noteChangedOffsets(session: Session, places: readonly Place[]): Promise<void> {
  const { engine, subscription, client, delivery, signal } = session;
  const { final } = progressOf(subscription.id).start.get(engine.tables, START) ?? {};
  if (final === undefined) return;
  const earliest = await client.offsets("earliest");
  for (const place of places) {
    // A partition that was added in between would start at its first record. None of its records can be read again, and
    // `skipGaps` reports an offset before its first record.
    const isAdded = final.offsets[place.partition] === undefined;
    const inherited = BigInt(final.offsets[place.partition] ?? earliest[place.partition] ?? 0n);
    if (isAdded ? place.offset <= inherited : place.offset === inherited) continue;
    const effect = place.offset > inherited ? "were skipped" : "are read again";
    const reason = `Reading would have continued at this offset, but the group's offset has changed to ${place.offset}. The records in between ${effect}`;
    await delivery.noteFailure(place.partition, inherited, reason, signal);
  }
}

/** Moves the partitions of `node` whose offsets no longer exist to the nearest offset that does, and records each gap. */
export async function skipGaps(session: Session, node: number, offsets: readonly bigint[]): Promise<void> {
  const { client, layout, delivery, signal } = session;
  const [earliest, latest] = [await client.offsets("earliest"), await client.offsets("latest")];
  let hasMoved = false;
  for (const [partition, offset] of offsets.entries()) {
    const [first = offset, end = offset] = [earliest[partition], latest[partition]];
    if (layout.leaders[partition] !== node || (offset >= first && offset <= end)) continue;
    const [next, reason] =
      offset < first
        ? [first, `Kafka deleted the offsets from ${offset} to ${first - 1n} before they were read`]
        : [end, `Kafka truncated the partition to offset ${end}, and reading continues there`];
    await delivery.skip(offset, { topicId: layout.id, partition, offset: next }, reason, signal);
    hasMoved = true;
  }
  if (!hasMoved) throw new Error("The broker reported an offset as out of range, but lists it as available");
}
