/**
 * Plans a restart that must wait for its lock. The lock holder may change the state that the handler has read, so the restart
 * should read that state again. The holder may also leave the state unchanged, so reading it again must not discard any work.
 */
import { ROW_COST, type Work } from "@holdfast/engine";

import { failureOf, newestOf, UnsafeRestart } from "./history.ts";
import { DEPTH_MAX } from "./inheritance.ts";
import { readsList } from "./list-check.ts";
import { passOver } from "./pausing.ts";
import { restartFromFailure, type FailureOptions, type Planner, type Restart } from "./restart-records.ts";
import { isRead } from "./state-check.ts";

/** Returns a plan that reads the state again, or `restart` if that plan would be unsafe or would discard work. */
export function* withRereads(engine: Planner, restart: Restart, options: FailureOptions): Work<Restart> {
  try {
    const reread = yield* restartFromFailure(engine, restart.row, { ...options, rereads: true });
    // The invocation may have been restarted since the first plan, and that must invalidate this plan too.
    if (reread.previous !== restart.previous) return restart;
    const from = restart.history.steps[reread.record.fromCommand + 1]?.at ?? Infinity;
    return (yield* keepsWork(engine, restart, from, options)) ? restart : reread;
  } catch (error) {
    if (error instanceof UnsafeRestart) return restart;
    throw error;
  }
}

/**
 * Returns true if a plan keeps anything other than state reads from journal position `from` on. This includes the work of
 * failed callees, because a reissued call starts its callee from the input.
 */
function* keepsWork(
  engine: Planner,
  { history, record, calls }: Restart,
  from: number,
  { takesAll, depth }: FailureOptions,
): Work<boolean> {
  // Deeper calls are not inspected, so assume that they have work to keep.
  if (depth > DEPTH_MAX) return true;
  // An interrupted handler may have started a step that is not in its journal. Only the whole journal preserves its key.
  if (!history.isEndedByHandler) return true;
  const dropped = new Set(record.carryOver?.dropped);
  const steps = history.steps.slice(0, record.fromCommand + 1).filter((step) => step.at >= from);
  const results = steps.filter((step) => !isRead(step) && !readsList(step)).map(({ doneAt }) => doneAt);
  yield passOver(history.steps);
  if ([...results, ...history.signals].some((at) => at >= from && at < Infinity && !dropped.has(at)))
    return true;
  for (const step of calls) {
    if (step.at < from) continue;
    yield ROW_COST;
    const called = engine.tables.invocations.get(step.callee ?? "");
    // A reissued call with a key would return the old failure.
    if (called === undefined || called.idempotencyKey !== undefined || called.target.kind === "run")
      return true;
    const newest = newestOf(engine.tables, called);
    if (failureOf(newest) === undefined) continue;
    const options = { takesAll, depth: depth + 1 };
    if (yield* keepsWork(engine, yield* restartFromFailure(engine, newest, options), 1, options)) return true;
  }
  return false;
}
