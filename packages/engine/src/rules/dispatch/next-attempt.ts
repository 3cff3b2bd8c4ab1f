/** Decides whether the next attempt of an invocation starts now. */
import { assert } from "../../assert.ts";
import type { Invocation } from "../../rows.ts";
import { suspendForCallees } from "../calls/callee-wait-state.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import { clearRowTimer } from "../core/timers.ts";
import { blockOutdatedRestart } from "../restarts/state-validation.ts";
import { closeStepOutput } from "../streams/streams.ts";
import { startAdmittedAttempt } from "./attempt-start.ts";
import { isInBacklog, joinBacklog, mustJoinBacklog } from "./backlog.ts";
import { isStartOverdue, startWithinLimits } from "./fair-scheduling.ts";
import { rerouteUndeliveredCall } from "./undelivered-attempts.ts";

/**
 * Starts the next attempt, or queues the invocation if a limit has been reached. The invocation already holds its lock, if
 * it needs one. An invocation that still has a slot keeps the slot, unless a rate limit or a pause forces it to wait. An
 * invocation in the backlog keeps its position.
 */
export function startAttempt(context: ApplyContext, row: Invocation): void {
  assert(row.status !== "completed", `attempt of the completed invocation ${row.id}`);
  if (isInBacklog(row)) return;
  if (row.extras?.ending?.failure !== undefined) return suspendForCallees(context, row);
  // An operator action can replace a running attempt.
  if (row.status === "running") closeStepOutput(context, row, "withdrawn");
  clearRowTimer(context, row);
  row.awaiting = undefined;
  row.nextRetryAt = 0;
  row.modifiedAt = context.at;
  rerouteUndeliveredCall(context, row);
  if (blockOutdatedRestart(context, row)) return;
  const { scope, service } = row.target;
  // An overdue invocation waits for its expiry timer, outside of any queue.
  // A restart whose journal is being copied waits for its last slice in the same way.
  if (isStartOverdue(context, row) || row.extras?.partial !== undefined) setCallStatus(context, row, "ready");
  else if (scope !== undefined || row.hasSlot || context.tables.hasRulesFor(service))
    startWithinLimits(context, row);
  else if (mustJoinBacklog(context, row)) joinBacklog(context, row);
  else startAdmittedAttempt(context, row);
}
