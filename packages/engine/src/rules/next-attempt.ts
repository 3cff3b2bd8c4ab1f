/** Decides whether the next attempt of an invocation starts now. */
import { assert } from "../assert.ts";
import type { Invocation } from "../rows.ts";
import { runAttempt } from "./attempt-start.ts";
import { isInBacklog, joinBacklog, mustJoinBacklog } from "./backlog.ts";
import { suspendFailed } from "./ending-state.ts";
import { enterStatus, type Fold } from "./fold.ts";
import { isOverdue, passLimits } from "./limit-turns.ts";
import { holdIfOutdated } from "./state-validation.ts";
import { closeExecutions } from "./streams.ts";
import { clearTimer } from "./timers.ts";
import { followReplacement } from "./unreached.ts";

/**
 * Starts the next attempt, or queues the invocation if a limit has been reached. The invocation already holds its lock, if
 * it needs one. An invocation that still has a slot keeps the slot, unless a rate limit or a pause forces it to wait. An
 * invocation in the backlog keeps its position.
 */
export function startAttempt(fold: Fold, row: Invocation): void {
  assert(row.status !== "completed", `attempt of the completed invocation ${row.id}`);
  if (isInBacklog(row)) return;
  if (row.extras?.ending?.failure !== undefined) return suspendFailed(fold, row);
  // An operator action can replace a running attempt.
  if (row.status === "running") closeExecutions(fold, row, "withdrawn");
  if (row.timer !== "") clearTimer(fold, row.timer);
  row.timer = "";
  row.awaiting = undefined;
  row.nextRetryAt = 0;
  row.modifiedAt = fold.at;
  followReplacement(fold, row);
  if (holdIfOutdated(fold, row)) return;
  const { scope, service } = row.target;
  // An overdue invocation waits for its expiry timer, outside of any queue.
  // A restart whose journal is being copied waits for its last slice in the same way.
  if (isOverdue(fold, row) || row.extras?.partial !== undefined) enterStatus(fold, row, "ready");
  else if (scope !== undefined || row.hasSlot || fold.tables.hasRulesFor(service)) passLimits(fold, row);
  else if (mustJoinBacklog(fold, row)) joinBacklog(fold, row);
  else runAttempt(fold, row);
}
