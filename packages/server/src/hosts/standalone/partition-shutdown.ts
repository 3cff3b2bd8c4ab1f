/**
 * The first part of a partition's shutdown. The event barrier releases a handler's messages only while all partitions run, so
 * the partitions of a server keep their links open until each has recorded its started steps.
 */

import type { Engine } from "../../runtime/index.ts";
import type { PartitionHost } from "./partition-host.ts";

/** The limit for the other partitions to finish their requests, in ms. Handlers still run during this wait. */
const REQUESTS_MS = 2_000;
/** The limit for events to be delivered, in ms. It is short, because no attempt starts and no other server takes over meanwhile. */
const EVENTS_MS = 1_000;

/** Call this after the listeners have closed. Longer steps get their time when the engine closes. */
export async function drainWithSiblings(host: PartitionHost, engine: () => Engine): Promise<void> {
  await host.waitForSiblings?.(REQUESTS_MS);
  // A follower has no links and no attempts.
  if (engine().links !== undefined) await engine().drain(EVENTS_MS);
  await host.waitForSiblings?.(2 * EVENTS_MS);
}
