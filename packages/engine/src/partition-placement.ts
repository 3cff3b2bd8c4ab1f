/**
 * Maps invocation IDs and keys to partitions. The first ten bits of a partition key select a slot, and a table assigns each
 * slot to a partition. See docs/internals/decisions/partitions.md.
 */
import {
  formatInvocationId,
  PARTITION_KEY_BYTES,
  parseInvocationId,
  hashPartitionKey,
} from "@holdfast/protocol";

/** The number of slots. Stored data depends on this value. */
export const PARTITION_SLOTS = 1_024;
/** Each partition has its own log, and released SDKs track at most 100 logs. */
export const PARTITIONS_MAX = 64;
/** The partition that makes the decisions that concern all partitions. */
export const COORDINATOR_ID = 0;

/** How an installation divides its work. All of its partitions have the same layout. */
export type PartitionLayout = {
  readonly count: number;
  /** The partition of each slot. */
  readonly slots: readonly number[];
  /** The services whose unscoped calls all run in one partition. */
  readonly pinned: readonly string[];
  /** The invocations that growth has placed in another partition than that of their slot, by ID. See `growth/partition-splitter.ts`. */
  readonly exceptions?: Readonly<Record<string, number>>;
};

/** A layout, and the number of one partition in it. */
export type OwnPartition = PartitionLayout & { readonly partition: number };

export type RoutableCall = {
  readonly service: string;
  /** "" for plain services. */
  readonly key: string;
  readonly scope?: string | undefined;
  readonly idempotencyKey?: string | undefined;
};

export function evenLayout(count: number, pinned: readonly string[] = []): PartitionLayout {
  return { count, slots: Array.from({ length: PARTITION_SLOTS }, (_, slot) => slot % count), pinned };
}

/**
 * Returns the text whose hash is the partition key of a call. Returns undefined if the call has no scope, pin, key or
 * idempotency key. Stored IDs depend on these rules.
 */
export function callRoutingKey(layout: PartitionLayout | undefined, call: RoutableCall): string | undefined {
  const { service, key, scope, idempotencyKey } = call;
  if (scope !== undefined) return scope;
  if (layout?.pinned.includes(service) === true) return service;
  if (key !== "") return key;
  return idempotencyKey === undefined ? undefined : `${service},${idempotencyKey}`;
}

export function routeToPartition(layout: PartitionLayout, routingKey: string): number {
  return partitionOfKey(layout, hashPartitionKey(routingKey));
}

/** Returns undefined if the text is not an invocation ID. */
export function partitionOfId(layout: PartitionLayout, id: string): number | undefined {
  const { exceptions } = layout;
  if (exceptions !== undefined && Object.hasOwn(exceptions, id)) return exceptions[id];
  const raw = parseInvocationId(id);
  return raw === undefined ? undefined : partitionOfKey(layout, raw);
}

/** Changes the slot of a partition key to the next one that belongs to this partition. */
export function remapKeyToOwnSlot(placement: OwnPartition, key: Uint8Array): Uint8Array {
  let slot = keySlot(key);
  while (placement.slots[slot] !== placement.partition) slot = (slot + 1) % PARTITION_SLOTS;
  key[0] = slot >> 2;
  key[1] = ((slot & 3) << 6) | ((key[1] ?? 0) & 0x3f);
  return key;
}

/** Moves a new ID to its place. Without a place, spreads the IDs over the partitions. */
export function routeNewId(layout: PartitionLayout, id: string, routingKey: string | undefined): string {
  const raw = parseInvocationId(id);
  if (raw === undefined) return id;
  if (routingKey === undefined)
    remapKeyToOwnSlot({ ...layout, partition: routeToPartition(layout, id) }, raw);
  else raw.set(hashPartitionKey(routingKey));
  return formatInvocationId(raw);
}

/** Gives a new ID the partition key of another ID, so that both always belong to the same partition. */
export function colocateId(layout: PartitionLayout | undefined, id: string, other: string): string {
  const raw = parseInvocationId(id);
  raw?.set(parseInvocationId(other)?.subarray(0, PARTITION_KEY_BYTES) ?? []);
  const partition = layout && partitionOfId(layout, other);
  // This changes the key only if the other ID is an exception.
  if (raw && layout && partition !== undefined) remapKeyToOwnSlot({ ...layout, partition }, raw);
  return raw === undefined ? id : formatInvocationId(raw);
}

function partitionOfKey({ slots }: PartitionLayout, key: Uint8Array): number {
  return slots[keySlot(key)] ?? COORDINATOR_ID;
}

function keySlot(key: Uint8Array): number {
  return ((key[0] ?? 0) << 2) | ((key[1] ?? 0) >> 6);
}
