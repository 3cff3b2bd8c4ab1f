/**
 * The metadata that a subscription commits with each offset. A committed offset proves only that some log has the earlier
 * records. After a restore, that is not this log, so a subscription without a stored position must recognize such offsets.
 */

import type { Tables } from "@holdfast/engine";

import { kafkaProgress, START_OFFSETS_KEY } from "./stored-documents.ts";
import type { OffsetCommit } from "./topic-client.ts";

export type OffsetMetadata = {
  readonly subscriptionId: string;
  /** The offset at which the subscription started to read the partition, or -1 for the partition's start. */
  readonly origin: bigint;
  /** Distinguishes a restored copy of a subscription from the original. Earlier releases did not commit it. */
  readonly readerId: string | undefined;
  /**
   * The committer's oldest deployment. Deployment IDs are random, so data that has this deployment shares its history with the
   * committer. The commit of a deletion omits it, because that commit hands the position over to any successor.
   */
  readonly deploymentId: string | undefined;
};

export function buildOffsetCommits(
  tables: Tables,
  {
    id,
    readerId,
    isDeleted,
  }: { readonly id: string; readonly readerId: string; readonly isDeleted: boolean },
  topicId: string,
  offsets: readonly bigint[],
): OffsetCommit[] {
  const { origin } = kafkaProgress(id).start.tryGet(tables, START_OFFSETS_KEY) ?? {};
  const origins = origin?.topicId === topicId ? origin.offsets : [];
  const deployments = isDeleted ? [] : [...tables.deployments.loaded()].flatMap(([, row]) => row ?? []);
  const [oldest] = deployments.toSorted((a, b) => a.createdAt - b.createdAt);
  // Earlier releases read both parts as the reader's ID.
  const committer = oldest === undefined ? readerId : `${readerId}_${oldest.id}`;
  return offsets.map((offset, partition) => ({
    offset,
    metadata: `holdfast/${id}/${origins[partition] ?? -1}/${committer}`,
  }));
}

/** Returns undefined if another consumer, or a reset of the group, has set the offset. */
export function readOffsetMetadata({ metadata }: OffsetCommit): OffsetMetadata | undefined {
  const [, subscriptionId, origin, readerId, deploymentId] =
    /^holdfast\/(\w{1,64})\/(-1|\d{1,19})(?:\/([a-f\d]{1,64})(?:_(\w{1,64}))?)?$/.exec(metadata ?? "") ?? [];
  if (subscriptionId === undefined || origin === undefined) return undefined;
  return { subscriptionId, origin: BigInt(origin), readerId, deploymentId };
}

/**
 * Returns the offset at which a commit lets a subscription start. If the subscription finds its own commit, its data was
 * restored from a time before it had a position, so it starts where it started then.
 */
export function startOffset(commit: OffsetCommit, id: string): bigint {
  const mark = readOffsetMetadata(commit);
  return mark?.subscriptionId === id ? mark.origin : commit.offset;
}
