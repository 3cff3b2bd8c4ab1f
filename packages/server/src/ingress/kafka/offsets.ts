/** Determines the offset at which each partition of a subscription continues, and records the gaps that Kafka has caused. */

import { readKafkaCommitMetadata, kafkaStartOffset } from "./commit-metadata.ts";
import type { ConsumerConfig } from "./properties.ts";
import type { KafkaDispatcher, KafkaDispatcherDeps, TopicPosition } from "./record-dispatcher.ts";
import { kafkaProgressDocs, START_OFFSETS_KEY, type SubscriptionStartPoint } from "./stored-documents.ts";
import type { OffsetCommit, KafkaTopicClient, KafkaTopicInfo } from "./topic-client.ts";

export type KafkaReaderDeps = Pick<KafkaDispatcherDeps, "engine" | "subscription"> & {
  readonly client: KafkaTopicClient;
  readonly layout: KafkaTopicInfo;
  readonly delivery: KafkaDispatcher;
  readonly signal: AbortSignal;
};

/**
 * Returns the next offset of each partition, after it has stored the missing ones. `isCreating` returns true while the
 * request that created the subscription is still waiting for its response.
 */
export async function loadKafkaOffsets(
  session: KafkaReaderDeps,
  consumption: ConsumerConfig,
  isCreating: () => boolean,
): Promise<bigint[]> {
  const { engine, subscription, client, layout, delivery, signal } = session;
  const { positions, start } = kafkaProgressDocs(subscription.id);
  if (positions.get(engine.tables, 0) === undefined) {
    const { since, final } = start.get(engine.tables, START_OFFSETS_KEY) ?? {};
    const positions =
      final === undefined
        ? await initialPositions(session, consumption, since, isCreating)
        : await inheritedPositions(session, final);
    const origin = {
      topicId: final?.topicId ?? layout.id,
      offsets: positions.map(({ offset }) => String(offset)),
    };
    await delivery.moveTo(positions, signal, [start.change(START_OFFSETS_KEY, { since, final, origin })]);
  }
  const stored = layout.leaders.map((_, partition) => positions.get(engine.tables, partition));
  // Everything in a later partition, or in a recreated topic, is newer than the subscription.
  const unknown = [...stored.keys()].filter((partition) => stored[partition]?.topicId !== layout.id);
  // An unavailable partition starts at offset 0. If Kafka has deleted that offset, `skipOffsetGap` reports it later.
  const earliest = await client.availableOffsets(layout, "earliest", unknown);
  const added: TopicPosition[] = [];
  const offsets: bigint[] = [];
  for (const [partition, position] of stored.entries()) {
    const first = { topicId: layout.id, partition, offset: earliest.get(partition) ?? 0n };
    offsets.push(position?.topicId === layout.id ? BigInt(position.next) : first.offset);
    if (position === undefined) added.push(first);
    else if (position.topicId !== layout.id) {
      const reason =
        "The topic was recreated. Records that the old topic had from this offset on were not read";
      await delivery.skip(BigInt(position.next), first, reason, signal);
    }
  }
  if (added.length > 0) await delivery.moveTo(added, signal);
  await delivery.flush();
  return offsets;
}

/**
 * Returns the start of each partition for a subscription without a predecessor. `since` is defined for `latest`.
 *
 * Holdfast commits all partitions together, so a partition that its commit lacks was added later, and is read from its start.
 * Other consumers can commit only some partitions, so `auto.offset.reset` decides for the rest. If that option is not set,
 * nothing is skipped, and a failure reports it.
 */
async function initialPositions(
  session: KafkaReaderDeps,
  { groupId, hasOffsetReset }: ConsumerConfig,
  since: number | undefined,
  isCreating: () => boolean,
): Promise<TopicPosition[]> {
  const { client, layout, subscription, delivery, signal } = session;
  const commits = groupId === undefined ? [] : await client.committed(layout);
  const committed = await groupOffsets(session, commits);
  const isOwnCommit = commits.some((commit) => readKafkaCommitMetadata(commit) !== undefined);
  const startsAtEnd =
    since !== undefined && (!committed.some((offset) => offset >= 0n) || (hasOffsetReset && !isOwnCommit));
  const bounds = await client.offsets(layout, startsAtEnd ? "latest" : "earliest");
  // If the topic's end could not be read during the request that created the subscription, it is found by timestamp.
  const isLate = since !== subscription.createdAt || !isCreating();
  const byTime = startsAtEnd && isLate ? await client.offsets(layout, since) : [];
  const isAmbiguous = since !== undefined && !startsAtEnd && !isOwnCommit;
  const ends = isAmbiguous ? await client.offsets(layout, "latest") : bounds;
  const positions: TopicPosition[] = [];
  for (const [partition, bound] of bounds.entries()) {
    const known = [committed[partition] ?? -1n, byTime[partition] ?? -1n].find((each) => each >= 0n);
    positions.push({ topicId: layout.id, partition, offset: known ?? bound });
    if (known !== undefined || ends[partition] === bound) continue;
    const reason =
      "The group has offsets for other partitions but not for this one, and auto.offset.reset is not set, so the existing records of this partition are delivered. To choose, set auto.offset.reset when you subscribe";
    await delivery.recordFailure(partition, bound, reason, signal);
  }
  return positions;
}

/**
 * Returns the offsets at which the group lets a subscription without a predecessor start. The commit of another subscription
 * can mean a restore or a move, and nothing that is recorded distinguishes them. Reading again would repeat work after a move,
 * so the offset applies, and a failure reports it. The failure does not name that subscription's first offset: an earlier
 * subscription can be lost too, and a mirrored cluster does not translate the offsets in metadata.
 */
async function groupOffsets(
  { subscription, delivery, signal }: KafkaReaderDeps,
  commits: readonly OffsetCommit[],
): Promise<bigint[]> {
  const offsets: bigint[] = [];
  for (const [partition, commit] of commits.entries()) {
    const mark = readKafkaCommitMetadata(commit);
    offsets.push(kafkaStartOffset(commit, subscription.id));
    if (mark === undefined || mark.subscriptionId === subscription.id || commit.offset === 0n) continue;
    const reason =
      `Records before offset ${commit.offset} are skipped: subscription ${mark.subscriptionId} committed it, but this server has no position for the group. ` +
      "After a move, this is expected and no action is needed. After a restore, their invocations can be missing. " +
      "To recover them, delete this subscription, reset the group to the first missing offset or the earliest, and recreate it with the same group.id. Later records can repeat";
    await delivery.recordFailure(partition, commit.offset, reason, signal);
  }
  return offsets;
}

/**
 * Returns the places at which the previous subscription stopped. They can belong to an earlier topic. The group's offsets
 * can move a place back but never forward, because after a restore they include records that the restored state lacks.
 *
 * Each difference is stored as a failure before the caller stores the places, so a crash can repeat a failure but not lose it.
 */
async function inheritedPositions(
  { client, layout, subscription, delivery, signal }: KafkaReaderDeps,
  { topicId, offsets, isCommitted }: NonNullable<SubscriptionStartPoint["final"]>,
): Promise<TopicPosition[]> {
  const committed = topicId === layout.id ? await client.committed(layout) : [];
  const groupStarts = committed.map((commit) => kafkaStartOffset(commit, subscription.id));
  const positions: TopicPosition[] = [];
  for (const [partition, text] of offsets.slice(0, layout.leaders.length).entries()) {
    const [stored, ofGroup = -1n] = [BigInt(text), groupStarts[partition]];
    // After a failed final commit, a reset cannot be distinguished from outdated offsets.
    const isReset = isCommitted && ofGroup >= 0n && ofGroup < stored;
    positions.push({ topicId, partition, offset: isReset ? ofGroup : stored });
    if (!isReset && ofGroup <= stored) continue;
    const effect = isReset
      ? "are read again"
      : "are not skipped, even if another installation has delivered them. To avoid this, copy the offsets to a new group before you subscribe";
    const reason = `The previous subscription stopped at this offset, but the group's offset has changed to ${ofGroup}. The records in between ${effect}`;
    await delivery.recordFailure(partition, stored, reason, signal);
  }
  return positions;
}

/**
 * Moves a partition whose offset no longer exists to the nearest offset that does, records the gap, and returns the new offset.
 * Returns undefined if the broker does not confirm the gap.
 */
export async function skipOffsetGap(
  session: KafkaReaderDeps,
  partition: number,
  offset: bigint,
): Promise<bigint | undefined> {
  const { client, layout, delivery, signal } = session;
  const bound = async (at: "earliest" | "latest"): Promise<bigint> =>
    (await client.availableOffsets(layout, at, [partition])).get(partition) ?? offset;
  const [first, end] = [await bound("earliest"), await bound("latest")];
  if (offset >= first && offset <= end) return undefined;
  const [next, reason] =
    offset < first
      ? [first, `Kafka deleted the offsets from ${offset} to ${first - 1n} before they were read`]
      : [end, `Kafka truncated the partition to offset ${end}, and reading continues there`];
  await delivery.skip(offset, { topicId: layout.id, partition, offset: next }, reason, signal);
  return next;
}
