/**
 * A circuit breaker for each deployment. A rejected attempt is normally retried by its invocation's own timer. Once a
 * deployment has rejected `rejectionsMax` different invocations without finishing an attempt, its breaker trips. Attempts
 * then need credit, and invocations wait for it in the backlog.
 *
 * Credit is granted for one interval at a time, based on the attempts that the deployment accepted in the previous interval.
 * An attempt counts as accepted unless it is rejected, because a handler can run for hours without sending a message. Every
 * interval has credit for at least one attempt, so recovery does not depend on the fate of any single probe.
 */
import type { CircuitBreaker, DeploymentThrottle } from "../../dispatch-backlog-rows.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { clearTimer, setTimer, recordTimePlus } from "../core/timers.ts";

/** The error code of an attempt that did not reach its handler. */
export const DEPLOYMENT_UNAVAILABLE = "deployment-unavailable";
/**
 * Replaces `DEPLOYMENT_UNAVAILABLE` in an `attempt-lost` record if the deployment is reachable but rejected the attempt. It
 * appears only in the log.
 */
export const DEPLOYMENT_BUSY_CODE = "deployment-busy";
/** Like `DEPLOYMENT_BUSY_CODE`, but the deployment may have started the handler before it closed the session. */
export const SESSION_CLOSED = "session-closed";

/** The interval doubles up to the maximum while the deployment accepts nothing. Stored logs depend on these values. */
const INTERVAL_MS_MIN = 100;
const INTERVAL_MS_MAX = 2_000;

function findBreaker(tables: Tables, deployment: string): CircuitBreaker | undefined {
  for (const breaker of tables.backlog.breakers) if (breaker.deployment === deployment) return breaker;
  return undefined;
}

export function deploymentThrottle(
  tables: Tables,
  deployment: string,
): Readonly<DeploymentThrottle> | undefined {
  return findBreaker(tables, deployment)?.throttle;
}

function editBreaker(tables: Tables, deployment: string): CircuitBreaker | undefined {
  const breaker = findBreaker(tables, deployment);
  if (breaker !== undefined) tables.editBacklog();
  return breaker;
}

export function countBreakerAttempt(tables: Tables, deployment: string): void {
  const throttle = editBreaker(tables, deployment)?.throttle;
  if (throttle === undefined) return;
  throttle.credit -= 1;
  throttle.started += 1;
}

/** Counts a rejected attempt. Returns true if the breaker has tripped. */
export function recordBreakerRejection(
  context: ApplyContext,
  row: Invocation,
  message: string,
  isReachable: boolean,
): boolean {
  const { tables } = context;
  const { id, deployment = "" } = row;
  if (deployment !== "" && tables.deployments.get(deployment) === undefined) return false;
  let breaker = editBreaker(tables, deployment);
  if (breaker === undefined) {
    breaker = { deployment, rejectedIds: [] };
    tables.editBacklog().breakers.push(breaker);
  }
  if (breaker.throttle === undefined) {
    if (!breaker.rejectedIds.includes(id)) breaker.rejectedIds.push(id);
    if (breaker.rejectedIds.length < tables.settings.rejectionsMax) return false;
    breaker.rejectedIds.length = 0;
    const interval = startInterval(context, deployment, INTERVAL_MS_MIN);
    breaker.throttle = { isDown: !isReachable, message, ...interval, credit: 0, ...NO_ACTIVITY };
  }
  const { throttle } = breaker;
  throttle.message = message;
  throttle.rejected += 1;
  if (throttle.evidence !== "reachable") throttle.evidence = isReachable ? "reachable" : "unreachable";
  return true;
}

const NO_ACTIVITY = { started: 0, rejected: 0, evidence: "none" } as const;

/** Records that a deployment has sent messages. If they ended an attempt, another attempt can replace it. */
export function recordBreakerResponse(context: ApplyContext, deployment: string, hasEnded: boolean): void {
  if (context.tables.backlog.breakers.length === 0) return;
  const throttle = editBreaker(context.tables, deployment)?.throttle;
  if (throttle === undefined) {
    if (hasEnded) resetBreaker(context, deployment);
    return;
  }
  if ((throttle.isDown || hasEnded) && throttle.intervalMs > INTERVAL_MS_MIN) {
    clearTimer(context, throttle.timer);
    Object.assign(throttle, startInterval(context, deployment, INTERVAL_MS_MIN));
  }
  throttle.isDown = false;
  throttle.evidence = "reachable";
  if (hasEnded) throttle.credit += 1;
}

/** Allows one attempt immediately, at an operator's request. */
export function bypassBreakerOnce(tables: Tables, deployment: string): void {
  const throttle = editBreaker(tables, deployment)?.throttle;
  if (throttle !== undefined) throttle.credit = Math.max(1, throttle.credit);
}

/** Starts the next interval, or resets the breaker if the deployment has no backlog and has rejected nothing. */
export function endBreakerInterval(context: ApplyContext, deployment: string): void {
  const { tables } = context;
  const throttle = editBreaker(tables, deployment)?.throttle;
  if (throttle === undefined) return;
  const { started, rejected, evidence, intervalMs } = throttle;
  if (rejected === 0 && !tables.backlog.queues.some((queue) => queue.deployment === deployment)) {
    resetBreaker(context, deployment);
    return;
  }
  if (evidence !== "none") throttle.isDown = evidence === "unreachable";
  const accepted = evidence === "unreachable" ? 0 : Math.max(0, started - rejected);
  // Credit grows only linearly without a response, because the attempts may still be waiting for a connection timeout.
  const factor = rejected === 0 && !throttle.isDown ? 2 : 1;
  throttle.credit = Math.min(accepted * factor + 1, tables.settings.sliceSize);
  const nextMs =
    accepted > 0 && !throttle.isDown ? INTERVAL_MS_MIN : Math.min(2 * intervalMs, INTERVAL_MS_MAX);
  Object.assign(throttle, NO_ACTIVITY, startInterval(context, deployment, nextMs));
}

function startInterval(
  context: ApplyContext,
  id: string,
  intervalMs: number,
): Pick<DeploymentThrottle, "timer" | "intervalMs"> {
  const timer = setTimer(context, recordTimePlus(context, intervalMs), "probe", id);
  return { timer, intervalMs };
}

export function resetBreaker(context: ApplyContext, deployment: string): void {
  const breaker = findBreaker(context.tables, deployment);
  if (breaker === undefined) return;
  const { breakers } = context.tables.editBacklog();
  breakers.splice(breakers.indexOf(breaker), 1);
  if (breaker.throttle !== undefined) clearTimer(context, breaker.throttle.timer);
}
