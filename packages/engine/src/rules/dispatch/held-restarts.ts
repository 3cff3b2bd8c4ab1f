/**
 * Holds a restart from the failed step until its original's failure handler has completed, and its singleton group is idle.
 *
 * A held restart is "ready", but is in no inbox and has no lock, because the failure handler may need that lock. To keep their
 * order, the held restarts of an object key or a group form a queue, which later restarts join. A timer that is due immediately
 * resumes the first one, so that one record never starts a whole queue.
 */
import type { Invocation } from "../../rows.ts";
import { CALL_GROUP_PREFIX, type Tables } from "../../tables/tables.ts";
import { setCallStatus, setExtras, type ApplyContext } from "../core/apply-context.ts";
import { setTimer } from "../core/timers.ts";
import { callGroupKey, dropEmptyCallGroup, editCallGroup } from "./call-groups.ts";

/** The completion ID under which a restart attaches to the failure handler. No command can have it. */
export const FAILURE_HANDLER_WAIT_ID = 0;

/** The queue of an object key is a group without a handler. */
function queueKey(row: Readonly<Invocation>): string | undefined {
  const { kind, service, key, scope = "" } = row.target;
  return kind === "exclusive"
    ? CALL_GROUP_PREFIX + JSON.stringify([service, "", key, scope])
    : callGroupKey(row);
}

/** Returns the earlier restart or the active singleton for which the invocation, or a restart of it, must wait. */
export function restartBlocker({ groups }: Tables, row: Readonly<Invocation>): string | undefined {
  const key = queueKey(row);
  const first = key === undefined ? undefined : groups.get(key)?.restarts?.[0];
  if (first !== undefined && first !== row.id) return first;
  if (row.extras?.queueing?.singleton === undefined) return undefined;
  return groups.get(callGroupKey(row) ?? "")?.active || undefined;
}

/** Call when the restart is due. Returns false if it can start. */
export function holdRestart(context: ApplyContext, row: Invocation): boolean {
  const { tables } = context;
  if ((row.extras?.startsAfter ?? restartBlocker(tables, row)) === undefined) {
    if (row.extras?.isHeld === true) advanceHeldRestarts(context, row);
    return false;
  }
  const key = queueKey(row);
  if (key !== undefined && row.extras?.isHeld !== true)
    (editCallGroup(tables, key).restarts ??= []).push(row.id);
  setExtras(row, { isHeld: true });
  setCallStatus(context, row, "ready");
  return true;
}

/** Call when `row` no longer blocks the held restarts of its object key or group. */
export function advanceHeldRestarts(context: ApplyContext, row: Invocation): void {
  const { tables } = context;
  const wasHeld = row.extras?.isHeld === true;
  if (wasHeld) setExtras(row, { isHeld: undefined });
  else if (row.extras?.queueing?.singleton === undefined) return;
  const key = queueKey(row);
  if (key === undefined || tables.groups.get(key)?.restarts === undefined) return;
  const group = tables.groups.edit(key);
  const { restarts = [] } = group;
  if (wasHeld) restarts.splice(restarts.indexOf(row.id), 1);
  if (restarts[0] !== undefined) return resumeHeld(context, tables.invocations.edit(restarts[0]));
  delete group.restarts;
  dropEmptyCallGroup(tables, key, group);
}

/** The restart `id` may have completed while it waited. */
export function endFailureHandlerWait(context: ApplyContext, id: string): void {
  if (context.tables.inFlight(id)?.extras?.startsAfter === undefined) return;
  const row = context.tables.invocations.edit(id);
  setExtras(row, { startsAfter: undefined });
  resumeHeld(context, row);
}

function resumeHeld(context: ApplyContext, row: Invocation): void {
  if (row.extras?.isHeld !== true || row.status !== "ready") return;
  setCallStatus(context, row, "scheduled");
  row.timer = setTimer(context, context.at, "start", row.id);
}

export function beginFailureHandlerWait(row: Invocation, failureHandler: string): void {
  setExtras(row, { startsAfter: failureHandler });
}
