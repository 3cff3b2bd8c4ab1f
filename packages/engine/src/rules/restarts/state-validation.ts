/**
 * Validates the state that an invocation's inherited work was based on, once the invocation holds its lock. If that state has
 * changed, the invocation is *outdated*, and fails before its first attempt.
 *
 * The failure is left to a timer that is due immediately. Otherwise, one record would pass the lock along a whole queue of
 * outdated restarts, and would complete an invocation that is still being created.
 */
import type { Invocation } from "../../rows.ts";
import { toObjectKey } from "../../tables/tables.ts";
import { enterStatus, type ApplyContext } from "../core/apply-context.ts";
import { setTimer } from "../core/timers.ts";
import { changedState } from "./expected-state.ts";

/** Stores which entries have changed, and returns true if the invocation must not start. */
export function checkOutdatedState({ tables }: ApplyContext, row: Invocation): boolean {
  const { inherited } = row;
  if (inherited?.state === undefined || row.attempt > 0) return false;
  const changed = changedState(tables, tables.objects.get(toObjectKey(row.target)), inherited.state.expected);
  row.inherited = { ...inherited, state: { ...inherited.state, changed } };
  return !inherited.state.rereads && changedStateReads(row).length > 0;
}

/** Returns the entries that the original invocation read, and that had changed at the lock. */
export function changedStateReads({ inherited }: Readonly<Invocation>): readonly string[] {
  const { expected = [], changed = [] } = inherited?.state ?? {};
  const read = new Set(expected.filter((each) => !("isUnread" in each)).map(({ name }) => name));
  return changed.filter((name) => read.has(name));
}

/** Returns true if the invocation is outdated. It then keeps its lock until the timer calls `failOutdatedRestart`. */
export function holdIfOutdated(context: ApplyContext, row: Invocation): boolean {
  if (!checkOutdatedState(context, row)) return false;
  enterStatus(context, row, "backing-off");
  row.nextRetryAt = context.at;
  row.timer = setTimer(context, context.at, { kind: "retry", id: row.id, completionId: 0 });
  return true;
}
