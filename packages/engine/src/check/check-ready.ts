/** Checks that a ready invocation will eventually be started or completed. */
import type { Invocation } from "../rows.ts";
import { callGroupKey } from "../rules/call-groups.ts";
import { areBucketsOpen, scopeBuckets, bucketPath } from "../rules/limit-buckets.ts";
import { queuedId, queuePosition, claimPosition } from "../rules/limit-queues.ts";
import { isWithinRate } from "../rules/limit-rates.ts";
import type { Tables } from "../tables/tables.ts";

/** Returns a description of the problem, if there is one. */
export function checkReadyInvocation(tables: Tables, row: Readonly<Invocation>): string | undefined {
  if (tables.restarts.ids.includes(row.id)) return undefined;
  const { handlerBucket, claim, expiry } = row.extras ?? {};
  if (row.inboxSeq === 0 && (expiry !== undefined || isNextOfGroup(tables, row))) return undefined;
  const isQueued = row.target.scope !== undefined || handlerBucket !== undefined;
  if (
    !isQueued ||
    queuedId(tables, queuePosition(row)) !== row.id ||
    (claim && queuedId(tables, claimPosition(claim)) !== row.id)
  )
    return "is ready, but not in the queue for a concurrency slot, so it would never start";
  // The queue is parked if an earlier invocation in it holds a claim. Checking that earlier invocation is then sufficient.
  const isParked = bucketPath(queuePosition(row).bucket).some(
    (bucket) => tables.buckets.get(bucket)?.isParked,
  );
  if (isParked && claim === undefined) return undefined;
  const isAtHandler = handlerBucket !== undefined && (claim === undefined || row.hasSlot);
  const awaited = isAtHandler ? bucketPath(handlerBucket) : scopeBuckets(row.target);
  if (awaited.some((bucket) => hasPendingSlice(tables, bucket))) return undefined;
  if (areBucketsOpen(tables, awaited))
    return "is ready although a concurrency slot is free, so it would never start";
  const isForgotten = awaited.some((bucket) => {
    const { timer = "", promised = 0 } = tables.buckets.get(bucket) ?? {};
    return !isWithinRate(tables, bucket) && promised === 0 && tables.timers.get(timer) === undefined;
  });
  return isForgotten ? "is waiting for a rate limit without a timer, so it would never start" : undefined;
}

function hasPendingSlice(tables: Tables, bucket: string): boolean {
  const row = tables.buckets.get(bucket);
  return (row?.isDraining ?? row?.sweep) !== undefined;
}

function isNextOfGroup(tables: Tables, row: Readonly<Invocation>): boolean {
  const key = callGroupKey(row);
  const group = key === undefined ? undefined : tables.groups.get(key);
  const status = group?.next === row.id ? tables.invocations.get(group.active)?.status : undefined;
  return status !== undefined && status !== "completed";
}
