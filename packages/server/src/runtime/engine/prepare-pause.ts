/**
 * Prepares for a pause by stopping the attempt from starting more steps, and recording the steps that have started. A pause
 * rejects the attempt's later messages immediately, but aborts the attempt only once the pause is durable. A step that started
 * in between would otherwise not be recorded, so a cancellation could not undo it.
 */

import { HoldfastError } from "@holdfast/protocol";

import type { Invoker } from "../invoker/invoker.ts";
import type { PartitionLinks } from "../processor/partition-links.ts";

/** How long a pause waits for the invocation's events to reach all partitions, in ms. */
const EVENTS_MS = 2_000;

/** Returns false if the event barrier holds a started step. The pause must then not be proposed yet. */
export function preparePause(invoker: Invoker, id: string): boolean {
  invoker.askToSuspend(id, true);
  return invoker.flushAttempt(id);
}

/** Resolves when it is time to call `preparePause` again. Rejects if a partition is unavailable. */
export async function waitForEvents(links: PartitionLinks | undefined): Promise<void> {
  if ((await links?.whenFlushed(EVENTS_MS)) !== true) throw pauseRejection();
}

export function pauseRejection(): HoldfastError {
  const message =
    "The invocation was not paused, because an event that it emitted has not reached all partitions";
  const hint = "Run holdfast health to find the unavailable partition, and retry when it is back.";
  return new HoldfastError("partition-unavailable", {}, { message, hint });
}
