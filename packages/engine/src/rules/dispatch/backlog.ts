/**
 * The backlog holds the invocations that cannot have an attempt because the server is at `attemptsMax`, or because their
 * deployment's breaker has tripped. Such an invocation has an inbox row and no timer, so it uses no memory and causes no
 * writes. `backlog-drain.ts` starts it.
 *
 * Invariants:
 * - An invocation is in the backlog if and only if it has `extras.backlog`. Its status is then "backing-off" if it was
 *   rejected or its deployment was unreachable, and "ready" otherwise.
 * - An invocation that holds concurrency slots in the backlog also has a reserved start in each of its buckets. The start is
 *   counted when the attempt starts, so a backlog cannot accumulate more starts than a rate limit's burst.
 */
import { must } from "../../assert.ts";
import type { BacklogPosition, BacklogQueue } from "../../dispatch-backlog-rows.ts";
import { hashText } from "../../hash.ts";
import type { Invocation } from "../../rows.ts";
import { nextUsedInboxSeq } from "../../tables/inbox-gaps.ts";
import { bucketInboxName, inboxKey, timerDueAt, type Tables } from "../../tables/tables.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import { newInvocationEvent } from "../core/invocation-events.ts";
import { setBacklogPosition } from "../core/queue-fields.ts";
import { clearQueueExpiryTimer } from "../core/timers.ts";
import { DEPLOYMENT_UNAVAILABLE, deploymentThrottle } from "../deployments/circuit-breaker.ts";
import { emptyQueueRange, reserveRateSlot, heldSlotBuckets } from "../limits/limit-buckets.ts";
import { pinInvocation } from "./attempt-start.ts";
import { currentDeploymentIfUnpinned } from "./undelivered-attempts.ts";

/**
 * The scopes of a handler share this many queues, so that one tenant's backlog delays few other tenants while the number of
 * queues stays bounded. Stored logs depend on this value.
 */
const SCOPE_SHARDS = 16;

export function isInBacklog({ extras }: Readonly<Invocation>): boolean {
  return extras?.backlog !== undefined;
}

/**
 * Returns the number of further invocations that can be running. One slice more than `attemptsMax` is allowed. Those
 * attempts wait in the invoker, which can then replace an attempt without waiting for the log.
 */
export function freeAttemptCapacity({ settings, backlog }: Tables): number {
  return settings.attemptsMax + settings.sliceSize - backlog.running;
}

/** Returns the number of invocations in the backlog that are waiting only for the server, not for their deployment. */
export function countCapacityWaiters(tables: Tables): number {
  let count = 0;
  for (const { deployment, length } of tables.backlog.queues) {
    const throttle = deploymentThrottle(tables, deployment);
    if (throttle?.isDown !== true) count += Math.min(length, throttle?.credit ?? length);
  }
  return count;
}

/** Returns the earliest time of the next retry, or 0 if there is none. In the backlog, this is the next probe of the deployment. */
export function nextRetryTime(tables: Tables, row: Readonly<Invocation>): number {
  const throttle =
    row.status === "backing-off" && isInBacklog(row)
      ? deploymentThrottle(tables, row.deployment ?? "")
      : undefined;
  return throttle === undefined ? row.nextRetryAt : timerDueAt(throttle.timer);
}

function targetDeployment(tables: Tables, { deployment, target }: Readonly<Invocation>): string | undefined {
  return deployment ?? tables.service(target.service)?.deployment;
}

/** Returns true if an invocation that has passed its limits must join the backlog instead of starting an attempt. */
export function mustJoinBacklog({ tables, dequeued }: ApplyContext, row: Readonly<Invocation>): boolean {
  if (!tables.hasBehavior("backlog")) return false;
  const { queues, breakers } = tables.backlog;
  const free = freeAttemptCapacity(tables);
  if (queues.length === 0 && breakers.length === 0) return free <= 0;
  const deployment = targetDeployment(tables, row) ?? "";
  const throttle = deploymentThrottle(tables, deployment);
  if (throttle?.credit === 0) return true;
  // Any invocation can be a probe. Probes have extra capacity, so that other backlogs cannot prevent them.
  if (throttle?.isDown === true) return free + tables.settings.sliceSize <= 0;
  if (dequeued === row.id) return free <= 0;
  return free <= countCapacityWaiters(tables) || queues.some((queue) => queue.deployment === deployment);
}

function backlogInbox(queue: number): string {
  return bucketInboxName("backlog", String(queue));
}

function backlogKey([queue, seq]: BacklogPosition): string {
  return inboxKey(backlogInbox(queue), seq);
}

export function idAtBacklogPosition(tables: Tables, position: BacklogPosition): string | undefined {
  return tables.inbox.get(backlogKey(position))?.id;
}

/** Appends an invocation to its queue. A new invocation is pinned while it waits, so that it counts for its deployment. */
export function joinBacklog(context: ApplyContext, row: Invocation, wasRejected = false): void {
  const { tables } = context;
  // `expireAfter` limits only the wait for locks and limits. An outage must not drop calls that were admitted.
  clearQueueExpiryTimer(context, row);
  const isNew = row.deployment === undefined;
  if (isNew) pinInvocation(context, row, targetDeployment(tables, row));
  const queue = editQueueFor(tables, row, isNew);
  const position = [queue.id, queue.tail] as const;
  queue.tail += 1;
  queue.length += 1;
  tables.inbox.insert(backlogKey(position), { id: row.id }, true);
  setBacklogPosition(row, position);
  const throttle = deploymentThrottle(tables, queue.deployment);
  setCallStatus(context, row, wasRejected || throttle?.isDown === true ? "backing-off" : "ready");
  if (throttle?.isDown === true)
    row.lastFailure ??= newInvocationEvent(
      context,
      row,
      "attempt-failed",
      DEPLOYMENT_UNAVAILABLE,
      throttle.message,
    );
  reserveRateSlot(context, heldSlotBuckets(row), 1);
  context.backlogged += 1;
}

function editQueueFor(tables: Tables, row: Readonly<Invocation>, isNew: boolean): BacklogQueue {
  const { queues } = tables.editBacklog();
  const { deployment = "", hasSlot: hasSlots } = row;
  const { service, handler, scope } = row.target;
  const shard = scope === undefined ? 0 : 1 + (hashText(scope) % SCOPE_SHARDS);
  const isUnreached = !isNew && currentDeploymentIfUnpinned(tables, row) !== undefined;
  let id = 0;
  for (const queue of queues) {
    const isOfHandler =
      queue.handler === handler && queue.service === service && queue.deployment === deployment;
    const isOfKind = queue.isNew === isNew && (queue.isUnreached === true) === isUnreached;
    if (isOfHandler && queue.shard === shard && isOfKind && queue.hasSlots === hasSlots) return queue;
    id = Math.max(id, queue.id + 1);
  }
  const queue = {
    id,
    deployment,
    service,
    handler,
    shard,
    isNew,
    ...(isUnreached ? { isUnreached } : {}),
    hasSlots,
    ...emptyQueueRange(),
  };
  queues.push(queue);
  return queue;
}

/** Reverses `joinBacklog`, except for the status. The caller must check the buckets that the released reservation opens. */
export function leaveBacklog(context: ApplyContext, row: Invocation): void {
  const { tables } = context;
  const position = must(row.extras?.backlog, "position in the backlog");
  const { queues } = tables.editBacklog();
  const index = queues.findIndex(({ id }) => id === position[0]);
  const queue = must(queues[index], "queue in the backlog");
  tables.inbox.delete(backlogKey(position));
  setBacklogPosition(row, undefined);
  queue.length -= 1;
  if (queue.length === 0) queues.splice(index, 1);
  else if (queue.head === position[1])
    queue.head = nextUsedInboxSeq(tables, backlogInbox(queue.id), queue.head + 1, queue.tail);
  if (queue.isNew) pinInvocation(context, row, undefined);
  reserveRateSlot(context, heldSlotBuckets(row), -1);
}
