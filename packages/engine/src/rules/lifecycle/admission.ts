/**
 * Admission control for new calls. The delay and the debounce apply first. When the call is due, its group's singleton
 * policy applies and its expiry timer starts. A call that itself sets `singleton: "replace"` also replaces calls on acceptance.
 */
import type { Queueing, Failure, InvocationEnding } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { Invocation } from "../../rows.ts";
import { setDeadline } from "../calls/deadlines.ts";
import { setCallStatus, setExtras, type ApplyContext } from "../core/apply-context.ts";
import { failureOfCode } from "../core/rejections.ts";
import { setQueueOptions } from "../core/request-fields.ts";
import { setTimer, recordTimePlus, setQueueExpiryTimer } from "../core/timers.ts";
import { droppedCallText, expiredCallText } from "../core/versioned-error-texts.ts";
import { isInBacklog } from "../dispatch/backlog.ts";
import {
  dropEmptyCallGroup,
  editCallGroup,
  callGroupKey,
  recordReplacement,
  watchReplacements,
  markNextRun,
  hasNewerCall,
} from "../dispatch/call-groups.ts";
import { holdRestart } from "../dispatch/held-restarts.ts";
import { startOrQueueForLock } from "../dispatch/object-locks.ts";
import { isPendingCancelOnSweep } from "../events/cancel-on-filters.ts";
import { findPauseRules } from "../limits/limit-buckets.ts";
import { needsLimitPermits } from "../limits/partition-permits.ts";
import { applyCancelEvents } from "./cancel-on-event.ts";
import { cancelCallTree } from "./cancel-tree.ts";
import { completeInvocation } from "./completion.ts";
import { isObsolete } from "./repair-need.ts";

/** The shortest time that a call waits for a permit before it expires, in ms. A free slot can be in another partition. */
const PERMIT_WAIT_MS = 500;

/** Starts a new invocation now, or sets the timer for its start. `own` has the options of the call, without those of rules. */
export function startOrScheduleCall(
  context: ApplyContext,
  row: Invocation,
  requested: number,
  own?: Queueing,
): void {
  const queueing = row.extras?.queueing;
  const isDebounced =
    queueing !== undefined && (queueing.debounceMs ?? 0) > 0 && row.source.kind !== "restart";
  // Change the status from "queued" first. If the invocation completed during this record while still "queued", the
  // completion would try to remove it from an object inbox that it never joined.
  if (queueing !== undefined) setCallStatus(context, row, "scheduled");
  // A call that a restart makes again is as old as the original call, so it must not displace a newer one.
  if (row.inherited?.repeats !== undefined && isObsolete(context.tables, row.inherited.repeats)) {
    if (queueing === undefined) setCallStatus(context, row, "scheduled");
    // With the status 409, the caller would count as cancelled, although the rest of its work is unfinished.
    const message = `The call was not repeated, because a newer call or a cancellation followed ${row.inherited.repeats}. Another restart of the caller repeats it. To skip it, give it a result with --edit`;
    return end(context, row, "replaced", failureOfCode(412, "restart-unsafe", message));
  }
  if (queueing?.singleton === "replace") markNextRun(context.tables, row);
  const replaces = own?.singleton === "replace" && context.tables.hasBehavior("replaceDelayedCalls");
  // A debounced call supersedes its predecessor in `debounce`, as far as `debounceMax` allows.
  const isDelayed = requested > context.at && !isDebounced;
  const newer = replaces ? replacementOfSender(context, row, isDelayed) : undefined;
  if (newer !== undefined) return supersede(context, row.id, newer);
  const startAt = isDebounced ? Math.max(requested, debounce(context, row, queueing, requested)) : requested;
  if (replaces) replaceEarlier(context, row, isDelayed);
  if (startAt <= context.at) {
    startDueInvocation(context, row);
    return;
  }
  if (queueing === undefined) setCallStatus(context, row, "scheduled");
  row.scheduledAt = startAt;
  row.timer = setTimer(context, startAt, "start", row.id);
}

/**
 * Supersedes the group's waiting call and returns the time at which this call's debounce ends. `delayedUntil` is the end of
 * this call's delay.
 *
 * Once `debounceMax` has passed, only a call without a delay supersedes the waiting call. A delayed call would postpone the
 * start again, so it leaves the waiting call alone and starts a new series.
 */
function debounce(context: ApplyContext, row: Invocation, queueing: Queueing, delayedUntil: number): number {
  const { debounceMs = 0, debounceMaxMs = Number.POSITIVE_INFINITY } = queueing;
  const group = editCallGroup(context.tables, must(callGroupKey(row), "group of a debounced call"));
  const isSeriesOver =
    group.since + debounceMaxMs <= context.at &&
    delayedUntil > context.at &&
    context.tables.hasBehavior("debounceStartsNewSeries");
  const older = isSeriesOver ? "" : group.debounced;
  if (older === "") group.since = context.at;
  group.debounced = row.id;
  if (context.tables.hasBehavior("continuations")) group.lastDebounced = row.acceptanceNumber;
  const latest = group.since + debounceMaxMs;
  if (older !== "") supersede(context, older, row);
  return Math.min(recordTimePlus(context, debounceMs), latest);
}

/**
 * Returns the waiting call that has replaced the sender, if the new call would supersede it on acceptance. The next run of a
 * replaced handler is as obsolete as that handler.
 */
function replacementOfSender(
  { tables }: ApplyContext,
  row: Invocation,
  isDelayed: boolean,
): Readonly<Invocation> | undefined {
  const group = tables.groups.get(must(callGroupKey(row), "group of a singleton"));
  if (row.source.kind !== "invocation" || row.source.id !== group?.active) return undefined;
  if (tables.invocations.get(group.active)?.cancelledInAttempt === 0) return undefined;
  const id = group.delayed ?? (isDelayed ? group.next : "");
  const waiting = id === "" ? undefined : tables.invocations.get(id);
  return waiting?.source.id === group.active ? undefined : waiting;
}

/** Supersedes the group's delayed call. A call that has a delay itself also replaces the calls that are already due. */
function replaceEarlier(context: ApplyContext, row: Invocation, isDelayed: boolean): void {
  const { invocations, groups } = context.tables;
  const key = must(callGroupKey(row), "group of a singleton");
  const { delayed = "", debounced = "", next = "", active = "" } = groups.get(key) ?? {};
  if (isDelayed) editCallGroup(context.tables, key).delayed = row.id;
  for (const id of isDelayed ? [delayed, debounced, next] : [delayed]) {
    if (id === "") continue;
    setExtras(invocations.edit(id), { isReplaced: true });
    supersede(context, id, row);
  }
  // A handler that schedules its own next run does not cancel itself.
  if (!isDelayed || (row.source.kind === "invocation" && row.source.id === active)) return;
  recordReplacement(context.tables, editCallGroup(context.tables, key), row);
  if (active === "") return;
  const { expireAfterMs: _, ...unexpiring } = must(row.extras?.queueing, "options of a singleton");
  if (replacesUnexpiring(context, key, unexpiring)) setQueueOptions(row, unexpiring);
  const replaced = invocations.edit(active);
  setExtras(replaced, { isReplaced: true });
  if (replaced.cancelledInAttempt === 0) cancelCallTree(context, active, "");
}

/** Starts or queues an invocation whose start time has arrived. */
export function startDueInvocation(context: ApplyContext, row: Invocation): void {
  // A call that an event has cancelled must not replace a newer one.
  if (isPendingCancelOnSweep(context.tables, row)) return applyCancelEvents(context, row);
  if (row.extras?.isContinuation === true) {
    if (hasNewerCall(context.tables, row)) return cancelCallTree(context, row.id, "");
    if (holdRestart(context, row)) return;
  }
  const queueing = row.extras?.queueing;
  if (queueing === undefined) {
    startOrQueueForLock(context, row);
    return;
  }
  setDeadline(context, row, queueing.timeoutMs);
  const key = callGroupKey(row);
  const mayExpire = key === undefined || !replacesUnexpiring(context, key, queueing);
  if (key === undefined) startOrQueueForLock(context, row);
  else enterGroup(context, row, key, queueing);
  const { expireAfterMs } = queueing;
  if (expireAfterMs === undefined || !mayExpire || row.attempt > 0 || row.status === "completed") return;
  // A call that is postponed (see `deferAttemptIfStopPending`) or in the backlog has already passed its limits.
  if (row.status === "backing-off" || isInBacklog(row)) return;
  const awaitsPermit =
    needsLimitPermits(context.tables, row.extras?.handlerBucket) &&
    findPauseRules(context.tables, row.target).length === 0;
  const waitMs = awaitsPermit ? Math.max(expireAfterMs, PERMIT_WAIT_MS) : expireAfterMs;
  if (waitMs === 0) {
    expireUnstartedInvocation(context, row);
    return;
  }
  setQueueExpiryTimer(context, row, waitMs);
}

/**
 * Returns true if the new call will replace a singleton call that has already started or cannot expire. The new call must
 * then not expire, for example while it is waiting for the old call's cleanup. Otherwise, neither call would succeed.
 */
function replacesUnexpiring({ tables }: ApplyContext, key: string, { singleton }: Queueing): boolean {
  if (singleton !== "replace" || !tables.hasBehavior("replacementInheritsNoExpiry")) return false;
  const active = tables.groups.get(key)?.active ?? "";
  return active !== "" && tables.invocations.get(active)?.extras?.expiry === undefined;
}

function enterGroup(context: ApplyContext, row: Invocation, key: string, { singleton }: Queueing): void {
  const group = editCallGroup(context.tables, key);
  const { active, next } = group;
  if (group.delayed === row.id) delete group.delayed;
  if (group.debounced === row.id) group.debounced = "";
  if (singleton !== undefined && active === "") group.active = row.id;
  // A restart is older than the calls that it could replace. The next run of a series does not replace the runs that have failed.
  const isNewer = row.source.kind !== "restart" && (row.extras?.isNextRun !== true || active !== "");
  if (singleton === "replace" && isNewer) recordReplacement(context.tables, group, row);
  if (singleton !== "drop" || active === "") watchReplacements(context.tables, row);
  dropEmptyCallGroup(context.tables, key, group);
  if (singleton === undefined || active === "") startOrQueueForLock(context, row);
  else if (singleton === "drop")
    end(
      context,
      row,
      "dropped",
      failureOfCode(409, "dropped", droppedCallText(context.tables.settings, active)),
    );
  else {
    group.next = row.id;
    // The invocation is not in any queue. It starts when the active call completes, which may happen immediately.
    setCallStatus(context, row, "ready");
    if (next !== "") supersede(context, next, row);
    if (context.tables.invocations.get(active)?.cancelledInAttempt === 0) cancelCallTree(context, active, "");
  }
}

function supersede(context: ApplyContext, id: string, newer: Invocation): void {
  end(
    context,
    context.tables.invocations.edit(id),
    "replaced",
    failureOfCode(409, "superseded", `Superseded by ${newer.id}`),
  );
}

/** Fails an invocation that has not started in time. */
export function expireUnstartedInvocation(context: ApplyContext, row: Invocation): void {
  const message = expiredCallText(context.tables.settings, row.extras?.queueing?.expireAfterMs ?? 0);
  end(context, row, "failed", failureOfCode(429, "queue-expired", message));
}

function end(context: ApplyContext, row: Invocation, ending: InvocationEnding, failure: Failure): void {
  completeInvocation(context, row, { kind: "failure", failure }, ending);
}
