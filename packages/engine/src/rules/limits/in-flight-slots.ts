/**
 * In-flight slots. An invocation takes them before its first attempt, and keeps them until it completes.
 *
 * Each in-flight limit has its own bucket, shaped like that of a service with one handler, so it has the same queues, slices
 * and permits. A *slot bucket* is the bucket in the position of that handler.
 *
 * Invariants:
 * - A slot bucket's `running` counts the invocations that list it in `extras.inFlightSlots`, even if its rule is gone.
 * - An invocation in the queue of an in-flight limit has never reached a handler, and holds no concurrency slot.
 * - Such an invocation holds only the slots that precede that limit in `inFlightSlotBuckets`, so waiting calls form no cycle.
 */
import type { Invocation, InvocationExtras } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "../core/apply-context.ts";
import {
  bucketAncestry,
  findPauseRules,
  limitsAllowStart,
  returnSlots,
  setHandlerBucket,
  takeSlots,
} from "./limit-buckets.ts";
import { joinLimitQueue } from "./limit-queues.ts";
import { inFlightSlotBuckets } from "./limit-rules.ts";

const NONE: readonly string[] = [];

function missingSlots(tables: Tables, { target, extras }: Readonly<Invocation>): readonly string[] {
  if (!tables.limits.hasInFlight) return NONE;
  const { inFlightSlots = NONE, callerSlots = NONE } = extras ?? {};
  return inFlightSlotBuckets(tables, target).filter(
    (bucket) => !inFlightSlots.includes(bucket) && !callerSlots.includes(bucket),
  );
}

function hasStarted({ attempt, extras }: Readonly<Invocation>): boolean {
  return attempt > (extras?.unreachedAttempts ?? 0);
}

/**
 * Returns the slot bucket that a new call must pass next. A call under a pause waits in the queue of the pause first.
 * Otherwise, a paused tenant would take all slots of a service.
 */
export function nextInFlightSlot(tables: Tables, row: Readonly<Invocation>): string | undefined {
  const [bucket] = hasStarted(row) ? NONE : missingSlots(tables, row);
  return bucket === undefined || findPauseRules(tables, row.target).length > 0 ? undefined : bucket;
}

/** Takes a slot, regardless of the limit. */
export function takeInFlightSlot(tables: Tables, row: Invocation, bucket: string): void {
  takeSlots(tables, bucketAncestry(bucket));
  setExtras(row, { inFlightSlots: [...(row.extras?.inFlightSlots ?? NONE), bucket] });
}

/** Takes slots until a limit is reached or has a queue. */
export function takeFreeInFlightSlots(tables: Tables, row: Invocation): void {
  for (
    let bucket = nextInFlightSlot(tables, row);
    bucket !== undefined;
    bucket = nextInFlightSlot(tables, row)
  ) {
    if ((tables.buckets.get(bucket)?.waiting ?? 0) > 0 || !limitsAllowStart(tables, bucketAncestry(bucket)))
      return;
    takeInFlightSlot(tables, row, bucket);
  }
}

/**
 * Queues an invocation for its next slot, and adds the buckets that must be served to `opened`. Returns false if the
 * invocation needs no slot.
 */
export function joinInFlightQueue(tables: Tables, row: Invocation, opened: string[]): boolean {
  const bucket = nextInFlightSlot(tables, row);
  if (bucket === undefined) return false;
  // A new rule can precede the slots that the invocation already has.
  const order = inFlightSlotBuckets(tables, row.target);
  opened.push(bucket, ...returnInFlightSlots(tables, row, order.slice(0, order.indexOf(bucket))));
  setHandlerBucket(row, bucket);
  joinLimitQueue(tables, row);
  return true;
}

/** Releases all slots except those in `retained`, and returns their buckets. */
export function returnInFlightSlots(tables: Tables, row: Invocation, retained = NONE): string[] {
  const held = row.extras?.inFlightSlots ?? NONE;
  const released = held.filter((bucket) => !retained.includes(bucket));
  const rest = held.filter((bucket) => retained.includes(bucket));
  returnSlots(tables, released.flatMap(bucketAncestry));
  setExtras(row, { inFlightSlots: rest.length === 0 ? undefined : rest });
  return released;
}

/**
 * Returns the slots that an invocation must take because it started before their rules existed. It takes none while it has
 * an open call, because that callee does not share them and could wait for them forever.
 */
export function uncountedInFlightSlots(tables: Tables, row: Readonly<Invocation>): readonly string[] {
  const missing = hasStarted(row) && row.status !== "completed" ? missingSlots(tables, row) : NONE;
  if (missing.length > 0) for (const { kind } of row.open.values()) if (kind === "call") return NONE;
  return missing;
}

export function countStartedInvocation(tables: Tables, row: Readonly<Invocation>): void {
  for (const bucket of uncountedInFlightSlots(tables, row))
    takeInFlightSlot(tables, tables.invocations.edit(row.id), bucket);
}

/** Adds the caller's slots to the extras of its callee, which would deadlock if it waited for one of them. */
export function withCallerSlots(
  { extras: caller }: Readonly<Invocation>,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  if ((caller?.callerSlots ?? caller?.inFlightSlots) === undefined) return extras;
  return { ...extras, callerSlots: [...(caller?.callerSlots ?? NONE), ...(caller?.inFlightSlots ?? NONE)] };
}

/** Returns the slot buckets of an invocation and their ancestors. The root occurs once for each slot. */
export function heldInFlightBuckets({ extras }: Readonly<Invocation>): string[] {
  return (extras?.inFlightSlots ?? NONE).flatMap(bucketAncestry);
}
