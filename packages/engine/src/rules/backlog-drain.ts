/**
 * Serves the queues of the backlog round-robin, in slices.
 *
 * Invariant: between records, either no queue has a next step, or the timer for a slice is set. `watchBacklog` restores this
 * after every record, so code that frees capacity or changes a deployment does not need to know about the backlog.
 */
import { must } from "../assert.ts";
import type { BacklogQueue } from "../backlog-rows.ts";
import type { Invocation } from "../rows.ts";
import type { Tables } from "../tables/tables.ts";
import { pin } from "./attempt-start.ts";
import { freeCapacity, idInBacklog, joinBacklog, leaveBacklog } from "./backlog.ts";
import { endInterval, throttleOf } from "./breaker.ts";
import type { Fold } from "./fold.ts";
import { pausesOf, slotsOf } from "./limit-buckets.ts";
import { mayExceedLimit } from "./limit-permits.ts";
import { concurrencyIn } from "./limit-rules.ts";
import { noteClosed, releaseSlot, startWaiting } from "./limit-turns.ts";
import { startAttempt } from "./next-attempt.ts";
import { continueLater, spend } from "./slices.ts";

type Step = "reroute" | "release-slots" | "skip" | "start";

/** Returns what can be done for the head of a queue now. */
export function nextStepOf(tables: Tables, queue: Readonly<BacklogQueue>): Step | undefined {
  const canMove = queue.isNew || queue.isUnreached === true;
  if (canMove && (tables.service(queue.service)?.deployment ?? "") !== queue.deployment) return "reroute";
  const throttle = throttleOf(tables, queue.deployment);
  if (throttle?.isDown !== true)
    return throttle?.credit !== 0 && freeCapacity(tables) > 0 ? "start" : undefined;
  // An outage can last for days, and calls to other deployments may need the same slots.
  if (queue.hasSlots) return "release-slots";
  // A paused invocation cannot be a probe. It moves to its limit queue, so that the invocations behind it can be.
  return throttle.credit > 0 && isHeadPaused(tables, queue) ? "skip" : undefined;
}

function headOf(tables: Tables, { id, head }: Readonly<BacklogQueue>): string {
  return must(idInBacklog(tables, [id, head]), "head of a backlog");
}

function isHeadPaused(tables: Tables, queue: Readonly<BacklogQueue>): boolean {
  const row = tables.limits.hasPauses ? tables.invocations.get(headOf(tables, queue)) : undefined;
  return row !== undefined && pausesOf(tables, row.target).length > 0;
}

/**
 * Call this at the end of every record. The record takes one step for each invocation that it added, so that the backlog
 * shrinks whenever there is capacity, however fast calls arrive. Slices do the remaining work.
 */
export function watchBacklog(fold: Fold): void {
  const { tables } = fold;
  if (tables.backlog.queues.length === 0) return;
  serve(fold, fold.backlogged);
  const { timer, queues } = tables.backlog;
  if (timer === "" && queues.some((queue) => nextStepOf(tables, queue) !== undefined))
    tables.editBacklog().timer = continueLater(fold, "backlog", "");
}

export function drainBacklog(fold: Fold): void {
  fold.tables.editBacklog().timer = "";
  serve(fold, fold.budget);
}

function serve(fold: Fold, stepsMax: number): void {
  const { tables } = fold;
  for (let steps = 0; steps < stepsMax; steps++) {
    const queue = tables.backlog.queues.find((each) => nextStepOf(tables, each) !== undefined);
    if (queue === undefined || !spend(fold)) return;
    takeStep(fold, queue, must(nextStepOf(tables, queue), "next step"));
  }
}

/** Ends an interval of a deployment's breaker, and starts the probes if the deployment is unreachable. */
export function probeDeployment(fold: Fold, deployment: string): void {
  const { tables } = fold;
  const wasRejected = throttleOf(tables, deployment)?.rejected !== 0;
  endInterval(fold, deployment);
  const throttle = throttleOf(tables, deployment);
  if (throttle?.isDown !== true) return;
  for (let probes = throttle.credit; probes > 0 && spend(fold); probes--) {
    const queues = tables.backlog.queues.filter((each) => each.deployment === deployment);
    // Prefer an invocation that has had an attempt, because an attempt can pin a new one permanently.
    const queue = queues.find(({ isNew }) => wasRejected && !isNew) ?? queues[0];
    if (queue === undefined) return;
    takeStep(fold, queue, "start");
  }
}

function takeStep(fold: Fold, queue: BacklogQueue, step: Step): void {
  const { tables } = fold;
  const { queues } = tables.editBacklog();
  queues.push(...queues.splice(queues.indexOf(queue), 1));
  const row = tables.invocations.edit(headOf(tables, queue));
  if (step === "release-slots") {
    releaseSlot(fold, row);
    joinBacklog(fold, row);
  } else startFromBacklog(fold, row);
}

/**
 * Takes an invocation out of the backlog and starts it, on `deployment` if that is given. The limits are checked again,
 * because the rules may have changed.
 */
export function startFromBacklog(fold: Fold, row: Invocation, deployment?: string): void {
  const { tables } = fold;
  const opened: string[] = [];
  const isOverLimit = (bucket: string): boolean =>
    (tables.buckets.get(bucket)?.running ?? 0) > concurrencyIn(tables.limitRules, bucket) ||
    mayExceedLimit(tables, bucket);
  if (row.hasSlot) noteClosed(tables, row, opened);
  leaveBacklog(fold, row);
  if (deployment !== undefined) pin(fold, row, deployment);
  if (slotsOf(row).some(isOverLimit)) releaseSlot(fold, row);
  fold.dequeued = row.id;
  startAttempt(fold, row);
  fold.dequeued = "";
  startWaiting(fold, opened);
}
