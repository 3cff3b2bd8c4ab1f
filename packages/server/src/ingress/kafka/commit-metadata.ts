/**
 * The metadata that a subscription commits with each offset. A committed offset proves only that some log has the earlier
 * records. After a restore, that is not this log, so a subscription without a stored position must recognize such offsets.
 */

import type { Tables } from "@holdfast/engine";

import { kafkaProgressDocs, START_OFFSETS_KEY } from "./stored-documents.ts";
import type { OffsetCommit } from "./topic-client.ts";

export type KafkaCommitMetadata = {
  readonly subscriptionId: string;
  /** The offset at which the subscription started to read the partition, or -1 for the partition's start. */
  readonly origin: bigint;
  /** Distinguishes a restored copy of a subscription from the original. Earlier releases did not commit it. */
  readonly readerId: string | undefined;
};

export function buildOffsetCommits(
  tables: Tables,
  { id, readerId }: { readonly id: string; readonly readerId: string },
  topicId: string,
  offsets: readonly bigint[],
): OffsetCommit[] {
  const { origin } = kafkaProgressDocs(id).start.tryGet(tables, START_OFFSETS_KEY) ?? {};
  const origins = origin?.topicId === topicId ? origin.offsets : [];
  return offsets.map((offset, partition) => ({
    offset,
    metadata: `holdfast/${id}/${origins[partition] ?? -1}/${readerId}`,
  }));
}

/** Returns undefined if another consumer, or a reset of the group, has set the offset. */
export function readKafkaCommitMetadata({ metadata }: OffsetCommit): KafkaCommitMetadata | undefined {
  const [, subscriptionId, origin, readerId] =
    /^holdfast\/(\w{1,64})\/(-1|\d{1,19})(?:\/(\w{1,64}))?$/.exec(metadata ?? "") ?? [];
  if (subscriptionId === undefined || origin === undefined) return undefined;
  return { subscriptionId, origin: BigInt(origin), readerId };
}

/**
 * Returns the offset at which a commit lets a subscription start. If the subscription finds its own commit, its data was
 * restored from a time before it had a position, so it starts where it started then.
 */
export function kafkaStartOffset(commit: OffsetCommit, id: string): bigint {
  const mark = readKafkaCommitMetadata(commit);
  return mark?.subscriptionId === id ? mark.origin : commit.offset;
}
