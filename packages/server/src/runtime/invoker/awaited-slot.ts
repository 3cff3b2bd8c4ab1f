/**
 * Finds attempts that hold a concurrency slot while their handler is waiting for an invocation that needs the same slot.
 * Suspending releases the slot, so such an attempt is asked to suspend before its inactivity timeout.
 */
import { isWaitingForCallees, occupiesAwaitedSlot, type SearchBudget, type Tables } from "@holdfast/engine";

/** The idle time after which such a handler is asked to suspend, in ms. This is longer than an intercontinental round trip. */
export const AWAITED_SLOT_IDLE_MS = 250;
/** The maximum number of invocations visited in one check of all attempts. This takes a few milliseconds. */
export const WAITERS_VISITED_MAX = 1_000;

/**
 * Returns the idle time after which an attempt is asked to suspend, in ms. Returns infinity while a step is running, or if
 * the attempt does not hold a slot needed by an invocation that it awaits.
 */
export function allowedIdleMs(tables: Tables, id: string, budget: SearchBudget): number {
  const row = tables.invocations.get(id);
  if (row === undefined || !row.hasSlot) return Number.POSITIVE_INFINITY;
  // The open steps of a failed handler were abandoned.
  if (!isWaitingForCallees(row))
    for (const { kind } of row.open.values()) if (kind === "run") return Number.POSITIVE_INFINITY;
  return occupiesAwaitedSlot(tables, row, budget) ? AWAITED_SLOT_IDLE_MS : Number.POSITIVE_INFINITY;
}
