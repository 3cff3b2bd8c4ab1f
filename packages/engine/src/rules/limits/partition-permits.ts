/**
 * With several partitions, an invocation needs a *permit* from the coordinator to pass the limits of its handler and its
 * service. One permit covers a slot and a start in both buckets. This file tracks a partition's permits, `partition-permit-exchange.ts`
 * exchanges them, and `coordinator-permit-ledger.ts` grants them. With one partition, no bucket needs permits.
 *
 * Invariant: between grants, the sum of a bucket's slots and unused permits never increases. The same holds for the sum of
 * its reserved starts and unused permits under a rate limit. An old report is therefore still an upper bound.
 */
import type { BucketPermits } from "../../partition-limit-permit-rows.ts";
import type { LimitRule } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import {
  bucketConcurrency,
  HANDLER_BUCKET_DEPTH,
  isHandlerBucket,
  isInFlightBucket,
  bucketRate,
  findBucketRule,
} from "./limit-rules.ts";

/** Returns the bucket of the service and the bucket of the handler. */
export function serviceAndHandlerBuckets(bucket: string): readonly string[] {
  return [bucket.slice(0, bucket.lastIndexOf("/")), bucket];
}

export function serviceOfBucket(bucket: string): string {
  return bucket.split("/")[1] ?? "";
}

/** Returns the rules that make a handler's bucket need permits. A pause needs none, because each partition applies it. */
export function rulesNeedingPermits(
  { partitions, limitRules }: Tables,
  bucket: string,
): readonly LimitRule[] {
  if (partitions.placement === undefined || !isHandlerBucket(bucket)) return [];
  if (bucket.split("/").length !== HANDLER_BUCKET_DEPTH) return [];
  return serviceAndHandlerBuckets(bucket).flatMap((each) => {
    const rule = findBucketRule(limitRules, each) ?? findBucketRule(limitRules, each, "rate");
    if (isInFlightBucket(each)) return rule ?? [];
    return rule !== undefined && ((rule.concurrency ?? 0) > 0 || rule.rate !== undefined) ? [rule] : [];
  });
}

export function needsLimitPermits(tables: Tables, bucket: string | undefined): bucket is string {
  if (tables.partitions.placement === undefined || bucket === undefined) return false;
  return rulesNeedingPermits(tables, bucket).length > 0;
}

export function isRateLimited({ limitRules }: Tables, bucket: string): boolean {
  return serviceAndHandlerBuckets(bucket).some((each) => bucketRate(limitRules, each) !== undefined);
}

/** Returns true if released slots become permits again, so that a busy partition does not depend on the coordinator. */
export function reusesPermits(tables: Tables, bucket: string, { mode }: Readonly<BucketPermits>): boolean {
  return mode === "free" && !isRateLimited(tables, bucket);
}

function bucketPermits({ partitions }: Tables, bucket: string): Readonly<BucketPermits> | undefined {
  return partitions.permits(serviceOfBucket(bucket))?.buckets[bucket];
}

export function lacksPermit(tables: Tables, bucket: string): boolean {
  return needsLimitPermits(tables, bucket) && (bucketPermits(tables, bucket)?.unused ?? 0) === 0;
}

/** Returns true if an invocation that kept its slot must queue for its next attempt, because each start needs a permit. */
export function needsPermitToRetry(tables: Tables, bucket: string | undefined): boolean {
  return needsLimitPermits(tables, bucket) && isRateLimited(tables, bucket);
}

export function bucketMayExceedLimit(tables: Tables, bucket: string): boolean {
  return (
    needsLimitPermits(tables, bucket) && (bucketPermits(tables, bucket)?.mode ?? "exceeded") === "exceeded"
  );
}

/** Returns true if an invocation in any partition is waiting for a slot that is held in this bucket. */
export function isSlotAwaited(tables: Tables, bucket: string | undefined): boolean {
  if (!needsLimitPermits(tables, bucket)) return false;
  if (bucketPermits(tables, bucket)?.mode !== "free") return true;
  const isLimited = serviceAndHandlerBuckets(bucket).some((each) =>
    Number.isFinite(bucketConcurrency(tables.limitRules, each)),
  );
  return isLimited && (tables.buckets.get(bucket)?.turns.size ?? 0) > 0 && lacksPermit(tables, bucket);
}

export function emptyPermits(started = 0): BucketPermits {
  return { unused: 0, started, mode: "exceeded", reported: "" };
}

/** Call this for each bucket whose counts change. Returns the permits of the bucket, if it needs permits. */
export function markPermitsChanged(tables: Tables, bucket: string): BucketPermits | undefined {
  if (!needsLimitPermits(tables, bucket)) return undefined;
  const { partitions } = tables;
  const service = serviceOfBucket(bucket);
  if (partitions.permits(service) === undefined) return undefined;
  partitions.touchedBuckets.add(bucket);
  return (partitions.editPermits(service).buckets[bucket] ??= emptyPermits());
}

/** Call this when a slot is taken. An attempt that was running before the rule existed takes its slot without a permit. */
export function consumeLimitPermit(tables: Tables, bucket: string): void {
  const permits = markPermitsChanged(tables, bucket);
  if (permits !== undefined && permits.unused > 0) permits.unused -= 1;
}

/** Call this when a slot is released. */
export function returnUnusedPermit(tables: Tables, bucket: string): void {
  const permits = markPermitsChanged(tables, bucket);
  if (permits !== undefined && reusesPermits(tables, bucket, permits)) permits.unused += 1;
}

export function countStartAgainstPermits(tables: Tables, bucket: string): void {
  const permits = markPermitsChanged(tables, bucket);
  if (permits !== undefined && isRateLimited(tables, bucket)) permits.started += 1;
}
