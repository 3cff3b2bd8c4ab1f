/**
 * An in-flight limit is a semaphore on one handler. An invocation takes one slot before its first attempt, and keeps it until
 * it completes.
 *
 * Each in-flight limit has its own bucket, shaped like that of a service with one handler, so it has the same queues, slices
 * and permits. A *slot bucket* is the bucket in the position of that handler.
 *
 * Invariants:
 * - A slot bucket's `running` counts the invocations that name it in `extras.inFlightSlot`, even if its rule is gone.
 * - An invocation in the queue of an in-flight limit has never reached a handler, and holds no concurrency slot.
 */
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setHandlerBucket, setInFlightSlot } from "../core/queue-fields.ts";
import { bucketAncestry, findPauseRules, limitsAllowStart, takeSlots } from "./limit-buckets.ts";
import { joinLimitQueue } from "./limit-queues.ts";
import { findInFlightSlotBucket } from "./limit-rules.ts";

function missingSlot(tables: Tables, { target, extras }: Readonly<Invocation>): string | undefined {
  return extras?.inFlightSlot === undefined ? findInFlightSlotBucket(tables, target) : undefined;
}

function hasStarted({ attempt, extras }: Readonly<Invocation>): boolean {
  return attempt > (extras?.unreachedAttempts ?? 0);
}

/**
 * Returns the slot bucket in which a new call needs a slot. A call under a pause waits in the queue of the pause first.
 * Otherwise, a paused tenant would take all slots of the handler.
 */
export function neededInFlightSlot(tables: Tables, row: Readonly<Invocation>): string | undefined {
  const bucket = hasStarted(row) ? undefined : missingSlot(tables, row);
  return bucket === undefined || findPauseRules(tables, row.target).length > 0 ? undefined : bucket;
}

/** Takes a slot, regardless of the limit. */
export function takeInFlightSlot(tables: Tables, row: Invocation, bucket: string): void {
  takeSlots(tables, bucketAncestry(bucket));
  setInFlightSlot(row, bucket);
}

export function hasFreeInFlightSlot(tables: Tables, bucket: string): boolean {
  return (tables.buckets.get(bucket)?.waiting ?? 0) === 0 && limitsAllowStart(tables, bucketAncestry(bucket));
}

/** Queues an invocation for its slot, and adds the slot bucket to `opened`. Returns false if the invocation needs no slot. */
export function joinInFlightQueue(tables: Tables, row: Invocation, opened: string[]): boolean {
  const bucket = neededInFlightSlot(tables, row);
  if (bucket === undefined) return false;
  opened.push(bucket);
  setHandlerBucket(row, bucket);
  joinLimitQueue(tables, row);
  return true;
}

/** Returns the slot bucket that has yet to count an invocation that started before the rule existed. */
export function uncountedInFlightSlot(tables: Tables, row: Readonly<Invocation>): string | undefined {
  return hasStarted(row) && row.status !== "completed" ? missingSlot(tables, row) : undefined;
}

export function countStartedInvocation(tables: Tables, row: Readonly<Invocation>): void {
  const bucket = uncountedInFlightSlot(tables, row);
  if (bucket !== undefined) takeInFlightSlot(tables, tables.invocations.edit(row.id), bucket);
}

/** Returns the bucket of an invocation's slot and the ancestors of that bucket. */
export function heldInFlightBuckets({ extras }: Readonly<Invocation>): readonly string[] {
  return bucketAncestry(extras?.inFlightSlot);
}
