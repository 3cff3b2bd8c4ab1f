/**
 * Serves the queues of the backlog round-robin, in slices.
 *
 * Invariant: between records, either no queue has a next step, or the timer for a slice is set. `drainBacklogAfterRecord` restores this
 * after every record, so code that frees capacity or changes a deployment does not need to know about the backlog.
 */
import { must } from "../../assert.ts";
import type { BacklogQueue } from "../../dispatch-backlog-rows.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { scheduleWorkSlice, spendWorkBudget } from "../core/work-budget.ts";
import { endBreakerInterval, deploymentThrottle } from "../deployments/circuit-breaker.ts";
import { findPauseRules, heldSlotBuckets } from "../limits/limit-buckets.ts";
import { bucketConcurrency } from "../limits/limit-rules.ts";
import { bucketMayExceedLimit } from "../limits/partition-permits.ts";
import { pinInvocation } from "./attempt-start.ts";
import { freeAttemptCapacity, idAtBacklogPosition, joinBacklog, leaveBacklog } from "./backlog.ts";
import { collectBlockedBuckets, releaseSlot, startQueuedCalls } from "./fair-scheduling.ts";
import { startAttempt } from "./next-attempt.ts";

type Step = "reroute" | "release-slots" | "skip" | "start";

/** Returns what can be done for the head of a queue now. */
export function nextBacklogAction(tables: Tables, queue: Readonly<BacklogQueue>): Step | undefined {
  const canMove = queue.isNew || queue.isUnreached === true;
  if (canMove && (tables.service(queue.service)?.deployment ?? "") !== queue.deployment) return "reroute";
  const throttle = deploymentThrottle(tables, queue.deployment);
  if (throttle?.isDown !== true)
    return throttle?.credit !== 0 && freeAttemptCapacity(tables) > 0 ? "start" : undefined;
  // An outage can last for days, and calls to other deployments may need the same slots.
  if (queue.hasSlots) return "release-slots";
  // A paused invocation cannot be a probe. It moves to its limit queue, so that the invocations behind it can be.
  return throttle.credit > 0 && isHeadPaused(tables, queue) ? "skip" : undefined;
}

function queueHead(tables: Tables, { id, head }: Readonly<BacklogQueue>): string {
  return must(idAtBacklogPosition(tables, [id, head]), "head of a backlog");
}

function isHeadPaused(tables: Tables, queue: Readonly<BacklogQueue>): boolean {
  const row = tables.limits.hasPauses ? tables.invocations.get(queueHead(tables, queue)) : undefined;
  return row !== undefined && findPauseRules(tables, row.target).length > 0;
}

/**
 * Call this at the end of every record. The record takes one step for each invocation that it added, so that the backlog
 * shrinks whenever there is capacity, however fast calls arrive. Slices do the remaining work.
 */
export function drainBacklogAfterRecord(context: ApplyContext): void {
  const { tables } = context;
  if (tables.backlog.queues.length === 0) return;
  serve(context, context.backlogged);
  if (tables.backlog.timer === "" && findServableQueue(tables) !== undefined)
    tables.editBacklog().timer = scheduleWorkSlice(context, "backlog", "");
}

export function runBacklogDrainTimer(context: ApplyContext): void {
  context.tables.editBacklog().timer = "";
  serve(context, context.budget);
}

function findServableQueue(tables: Tables): BacklogQueue | undefined {
  return tables.backlog.queues.find((queue) => nextBacklogAction(tables, queue) !== undefined);
}

function serve(context: ApplyContext, stepsMax: number): void {
  const { tables } = context;
  for (let steps = 0; steps < stepsMax; steps++) {
    const queue = findServableQueue(tables);
    if (queue === undefined || !spendWorkBudget(context)) return;
    takeStep(context, queue, must(nextBacklogAction(tables, queue), "next step"));
  }
}

/** Ends an interval of a deployment's breaker, and starts the probes if the deployment is unreachable. */
export function startBreakerProbes(context: ApplyContext, deployment: string): void {
  const { tables } = context;
  const wasRejected = deploymentThrottle(tables, deployment)?.rejected !== 0;
  endBreakerInterval(context, deployment);
  const throttle = deploymentThrottle(tables, deployment);
  if (throttle?.isDown !== true) return;
  for (let probes = throttle.credit; probes > 0 && spendWorkBudget(context); probes--) {
    const queues = tables.backlog.queues.filter((each) => each.deployment === deployment);
    // Prefer an invocation that has had an attempt, because an attempt can pin a new one permanently.
    const queue = queues.find(({ isNew }) => wasRejected && !isNew) ?? queues[0];
    if (queue === undefined) return;
    takeStep(context, queue, "start");
  }
}

function takeStep(context: ApplyContext, queue: BacklogQueue, step: Step): void {
  const { tables } = context;
  const { queues } = tables.editBacklog();
  queues.push(...queues.splice(queues.indexOf(queue), 1));
  const row = tables.invocations.edit(queueHead(tables, queue));
  if (step === "release-slots") {
    releaseSlot(context, row);
    joinBacklog(context, row);
  } else startBackloggedCall(context, row);
}

/**
 * Takes an invocation out of the backlog and starts it, on `deployment` if that is given. The limits are checked again,
 * because the rules may have changed.
 */
export function startBackloggedCall(context: ApplyContext, row: Invocation, deployment?: string): void {
  const { tables } = context;
  const opened: string[] = [];
  const isOverLimit = (bucket: string): boolean =>
    (tables.buckets.get(bucket)?.running ?? 0) > bucketConcurrency(tables.limitRules, bucket) ||
    bucketMayExceedLimit(tables, bucket);
  if (row.hasSlot) collectBlockedBuckets(tables, row, opened);
  leaveBacklog(context, row);
  if (deployment !== undefined) pinInvocation(context, row, deployment);
  if (heldSlotBuckets(row).some(isOverLimit)) releaseSlot(context, row);
  context.dequeued = row.id;
  startAttempt(context, row);
  context.dequeued = "";
  startQueuedCalls(context, opened);
}
