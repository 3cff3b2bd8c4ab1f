/**
 * Finds attempts that occupy a concurrency slot for which an invocation that their handler waits for is queued. A suspension
 * releases the slot, and must not wait for the whole inactivity timeout.
 */
import { occupiesAwaitedSlot, type SearchBudget, type Tables } from "@holdfast/engine";

/** Silence after which such a handler is asked to suspend, ms. Longer than a round trip between continents. */
export const AWAITED_SLOT_SILENCE_MS = 250;
/** Most invocations that are visited each time that all attempts are checked. This takes some milliseconds. */
export const WAITERS_SEEN_MAX = 1_000;

/**
 * Silence after which an attempt is asked to suspend, ms. Infinite if it does not occupy such a slot, and while a step is
 * running.
 */
export function silenceAllowedMs(tables: Tables, id: string, budget: SearchBudget): number {
  const row = tables.invocations.get(id);
  if (row === undefined || !row.hasSlot) return Number.POSITIVE_INFINITY;
  for (const { kind } of row.open.values()) if (kind === "run") return Number.POSITIVE_INFINITY;
  return occupiesAwaitedSlot(tables, row, budget) ? AWAITED_SLOT_SILENCE_MS : Number.POSITIVE_INFINITY;
}
