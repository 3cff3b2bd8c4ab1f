/**
 * With several partitions, each one has its own log, and the log at the configured address has a single entry that
 * describes them. Storing that entry competes with the first entry of an ordinary log, so an address never has both.
 */

import { randomBytes } from "node:crypto";

import type { PartitionLayout } from "@holdfast/engine";

import { decodeLogEntry, encodeSharedLogEntry, ZERO_ENTRY_HASH } from "./entry-codec.ts";
import type { SharedLogStore } from "./shared-log-store.ts";

/** No program supports this edition, so servers from before partitions reject the log. */
const EDITION = 0xffff;
const DEFAULT_REPLICAS = 2;

export type PartitionLayoutMarker = {
  /** Distinguishes this log from all others. */
  readonly id: string;
  readonly layout: PartitionLayout;
  /** True if the partitions start with the data of a directory, and are unusable until all of it has arrived. */
  readonly isCopy: boolean;
  /** The default number of servers that hold each partition. Older versions omit it, and keep a copy on every server. */
  readonly replicas?: number;
};

/** Returns undefined if the log is empty or has one partition. */
export async function readLogPartitionMarker(
  store: SharedLogStore,
): Promise<PartitionLayoutMarker | undefined> {
  const { first, last } = await store.range();
  const [stored] = first === 1 && last === 1 ? await store.read(1) : [];
  if (stored?.position !== 1) return undefined;
  const { edition, payload } = decodeLogEntry(stored.bytes, 1);
  return edition === EDITION
    ? (JSON.parse(Buffer.from(payload).toString()) as PartitionLayoutMarker)
    : undefined;
}

export function newPartitionMarkerId(): string {
  return randomBytes(8).toString("hex");
}

/** Returns the stored marker, or undefined if the log already had an entry. */
export async function putPartitionMarker(
  store: SharedLogStore,
  layout: PartitionLayout,
  isCopy: boolean,
  id: string = newPartitionMarkerId(),
): Promise<PartitionLayoutMarker | undefined> {
  const marker = { id, layout, isCopy, replicas: DEFAULT_REPLICAS };
  const { bytes } = encodeSharedLogEntry({
    kind: "moved",
    edition: EDITION,
    epoch: 0,
    position: 1,
    previous: ZERO_ENTRY_HASH,
    writer: `the logs of ${layout.count} partitions`,
    payload: Buffer.from(JSON.stringify(marker)),
  });
  const outcome = await store.put(1, bytes);
  if (outcome === "full") throw new Error("The shared log is full");
  return outcome === "stored" ? marker : undefined;
}
