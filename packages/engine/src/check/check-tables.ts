/**
 * Checks that no invocation is lost: every in-flight invocation has something that will resume it, and every reference
 * points to an existing invocation. Used by `holdfast doctor` and by tests. A problem indicates a bug in the engine or
 * corrupt files.
 */
import type { Invocation, ObjectRow, OpenCommand, TimerRow } from "../rows.ts";
import { undeliveredResultIds } from "../rules/core/deferred-tasks.ts";
import { isContinuationTimer } from "../rules/core/work-budget.ts";
import { nextBacklogAction } from "../rules/dispatch/backlog-drain.ts";
import { idAtBacklogPosition, isInBacklog } from "../rules/dispatch/backlog.ts";
import { callGroupKey } from "../rules/dispatch/call-groups.ts";
import { restartBlocker } from "../rules/dispatch/held-restarts.ts";
import { hasUnclaimedPromise } from "../rules/journal/unclaimed-promises.ts";
import { heldInFlightBuckets } from "../rules/limits/in-flight-slots.ts";
import {
  limitsAllowStart,
  bucketAncestry,
  heldSlotBuckets,
  scopeBuckets,
} from "../rules/limits/limit-buckets.ts";
import { claimPosition, idAtQueuePos, queuePositionOf } from "../rules/limits/limit-queues.ts";
import { isWithinRate } from "../rules/limits/rate-limits.ts";
import type { ScheduleRow } from "../schedule-rows.ts";
import { partitionOutboxKey } from "../tables/partition-tables.ts";
import {
  type Tables,
  SERVICE_RULE_ROOT,
  inboxKey,
  SCOPES_BUCKET,
  splitObjectRowKey,
  toObjectRowKey,
} from "../tables/tables.ts";
import { RowTimerCountChecker } from "./check-continuation-timers.ts";
import { checkEventTables } from "./check-events.ts";
import { checkExtras } from "./check-extras.ts";
import { StreamAndListChecker } from "./check-streams-and-lists.ts";

// Recounts the running and waiting invocations of each bucket from the invocation rows, to verify the bucket rows.

type Count = { running: number; waiting: number; promised: number };

const NONE: Readonly<Count> = { running: 0, waiting: 0, promised: 0 };

class BucketCounts {
  /**
   * The recomputed counts by bucket. The root buckets are always included, because a slot that leaks in any descendant also
   * shows up in their counts.
   */
  readonly #counts = new Map([SCOPES_BUCKET, SERVICE_RULE_ROOT].map((bucket) => [bucket, { ...NONE }]));

  add(row: Readonly<Invocation>): void {
    this.#count(heldSlotBuckets(row), "running");
    this.#count(heldInFlightBuckets(row), "running");
    if (isInBacklog(row)) this.#count(heldSlotBuckets(row), "promised");
    if (row.status !== "ready" || row.inboxSeq === 0) return;
    this.#count(bucketAncestry(queuePositionOf(row).bucket), "waiting");
    if (row.hasSlot) this.#count(heldSlotBuckets(row), "promised");
    else this.#count(bucketAncestry(row.extras?.claim?.bucket), "waiting");
  }

  #count(buckets: readonly string[], what: keyof Count): void {
    for (const bucket of buckets) {
      const count = this.#counts.get(bucket) ?? { ...NONE };
      count[what] += 1;
      this.#counts.set(bucket, count);
    }
  }

  /** Yields the buckets whose stored counts differ from the recount. */
  *wrongIn(tables: Tables): Generator<string, void, undefined> {
    for (const [bucket, { running, waiting, promised }] of this.#counts) {
      const row = tables.buckets.get(bucket) ?? NONE;
      if (row.running !== running || row.waiting !== waiting || row.promised !== promised) yield bucket;
    }
  }
}

export type TableInvariantViolation = {
  /** Invocation id, object, or timer key. */
  readonly subject: string;
  readonly problem: string;
};

export type TableCheckReport = {
  readonly invocations: number;
  readonly byStatus: Readonly<Record<string, number>>;
  readonly objects: number;
  readonly timers: number;
  readonly journalEntries: number;
  readonly problems: readonly TableInvariantViolation[];
};

/** The maximum number of problems to list. Corruption often causes many similar ones. */
const PROBLEMS_MAX = 1_000;

export function verifyTables(tables: Tables): TableCheckReport {
  const problems: TableInvariantViolation[] = [];
  const report = (subject: string, problem: string | undefined): void => {
    if (problem !== undefined && problems.length < PROBLEMS_MAX) problems.push({ subject, problem });
  };
  const byStatus: Record<string, number> = {};
  const buckets = new BucketCounts();
  const backlog = new BacklogInvariants(tables);
  const sequences = new StreamAndListChecker(tables, report);
  const sliceTimers = new RowTimerCountChecker();
  let invocations = 0;
  let journalEntries = 0;
  for (const [id, row] of tables.invocations.all()) {
    invocations += 1;
    byStatus[row.status] = (byStatus[row.status] ?? 0) + 1;
    journalEntries += row.journalLength;
    buckets.add(row);
    sequences.addInvocation(row);
    report(id, checkJournal(tables, row));
    report(id, backlog.add(row));
    report(id, checkExtras(row));
    report(id, checkEnding(tables, row));
    if (!isInBacklog(row)) report(id, checkProgress(tables, row));
    const settled = undeliveredResultIds(tables.tasks, id);
    for (const [completionId, operation] of row.open)
      if (!settled.has(completionId)) report(id, checkOperation(tables, row, operation));
  }
  let objects = 0;
  const unclaimed = new Set<string>();
  for (const [key, object] of tables.objects.all()) {
    objects += 1;
    sequences.addObject(object);
    report(describeObject(key), checkObject(tables, key, object));
    if (hasUnclaimedPromise(object) && tables.hasBehavior("earlyPromises")) unclaimed.add(key);
  }
  let timers = 0;
  const unscheduled = new Set(Array.from(tables.tasks.all(), ([key]) => key));
  for (const [, { below }] of tables.tasks.all()) unscheduled.delete(below);
  if (tables.deadlocks.hasSearches) unscheduled.add("deadlock search");
  for (const [key, timer] of tables.timers.all()) {
    timers += 1;
    sliceTimers.add(timer);
    report(`timer ${key}`, checkTimer(tables, key, timer));
    if (timer.kind === "promises") unclaimed.delete(timer.id);
    if (timer.kind === "tasks") unscheduled.delete(timer.id);
    if (timer.kind === "deadlock") unscheduled.delete("deadlock search");
  }
  for (const key of unscheduled) report(key, "has no timer, so it would never finish");
  for (const row of tables.schedules.all()) report(`schedule ${row.name}`, checkSchedule(tables, row));
  for (const key of unclaimed)
    report(
      describeObject(key),
      "has not started and has stored promises but no expiry timer, so the promises will never expire",
    );
  for (const bucket of buckets.wrongIn(tables))
    report(bucket, "has incorrect counts of running or waiting invocations");
  for (const problem of backlog.problems()) report("the backlog", problem);
  sequences.finish(sliceTimers);
  checkEventTables(tables, sliceTimers, report);
  checkOutboxes(tables, report);
  for (const subject of sliceTimers.unclaimed()) report(subject, "has a timer, but does not exist");
  return { invocations, byStatus, objects, timers, journalEntries, problems };
}

function describeObject(key: string): string {
  const { service, key: name } = splitObjectRowKey(key);
  return `${service}/${name}`;
}

function checkJournal(tables: Tables, row: Readonly<Invocation>): string | undefined {
  const { length } = tables.journal(row);
  return length === row.journalLength
    ? undefined
    : `has ${length} journal entries, expected ${row.journalLength}`;
}

/** Checks that something will resume the invocation, given its status. Returns the problem, if there is one. */
function checkProgress(tables: Tables, row: Readonly<Invocation>): string | undefined {
  switch (row.status) {
    case "running":
    case "paused":
      return undefined;
    case "scheduled":
    case "backing-off":
      return tables.timers.get(row.timer) === undefined
        ? `is ${row.status} without a timer, so it would never start`
        : undefined;
    case "queued":
      return checkQueued(tables, row);
    case "ready":
      return checkReadyInvocation(tables, row);
    case "suspended":
      return row.awaiting === undefined
        ? "is suspended but is not waiting for anything, so it would never resume"
        : undefined;
    case "completed":
      return row.result === undefined ? "is completed without an outcome" : undefined;
  }
}

function checkEnding(tables: Tables, { extras, open }: Readonly<Invocation>): string | undefined {
  if (extras?.ending === undefined) return undefined;
  const { calls, failure, timer } = extras.ending;
  const count = [...open.values()].filter(({ kind }) => kind === "call").length;
  if (calls > 0 && calls !== count) return `is waiting for ${calls} cancelled calls, but has ${count}`;
  const needsTimer = calls === 0 ? failure !== undefined : tables.partitions.placement !== undefined;
  return needsTimer && tables.timers.get(timer) === undefined
    ? "has failed without a timer, so it might never complete"
    : undefined;
}

function checkQueued(tables: Tables, row: Readonly<Invocation>): string | undefined {
  const key = toObjectRowKey(row.target);
  const object = tables.objects.get(key);
  if (object?.holder === undefined)
    return "is queued for a lock that no invocation holds, so it would never start";
  if (tables.inbox.get(inboxKey(key, row.inboxSeq))?.id !== row.id)
    return "is queued, but not in the inbox of its object";
  return undefined;
}

/** Checks that something will complete an open operation. Returns the problem, if there is one. */
function checkOperation(
  tables: Tables,
  row: Readonly<Invocation>,
  operation: OpenCommand,
): string | undefined {
  if (row.status === "completed") return `is completed but still has an open ${operation.kind} operation`;
  switch (operation.kind) {
    case "run":
    case "remote":
    case "end-calls":
      return undefined;
    case "sleep":
      return tables.timers.get(operation.timer) === undefined
        ? "is sleeping without a timer, so it would never resume"
        : undefined;
    case "event":
      return tables.events.waiters.get(operation.timer)?.id === row.id
        ? undefined
        : "is waiting for an event whose topic does not list it as a waiter";
    case "promise":
      return checkPromiseWait(tables, row, operation.detail);
    case "call":
    case "attach": {
      if (tables.partitions.remoteOwnerOf(operation.detail) !== undefined) return undefined;
      const target = tables.invocations.get(operation.detail);
      if (target === undefined) return `is waiting for ${operation.detail}, which does not exist`;
      if (target.status === "completed")
        return `is waiting for ${target.id}, which completed without notifying it`;
      return target.waiters.some((waiter) => waiter.id === row.id)
        ? undefined
        : `is waiting for ${target.id}, which does not list it as a waiter`;
    }
  }
}

function checkPromiseWait(tables: Tables, row: Readonly<Invocation>, name: string): string | undefined {
  const promise = tables.objects.get(toObjectRowKey(row.target))?.promises.get(name);
  if (promise?.result !== undefined)
    return `is waiting for promise "${name}", which was settled without notifying it`;
  return promise?.waiters.some((waiter) => waiter.id === row.id) === true
    ? undefined
    : `is waiting for promise "${name}", which does not list it as a waiter`;
}

function checkObject(tables: Tables, key: string, object: Readonly<ObjectRow>): string | undefined {
  if (object.holder !== undefined) {
    const holder = tables.invocations.get(object.holder);
    if (holder === undefined) return `is locked by ${object.holder}, which does not exist`;
    if (holder.status === "completed") return `is locked by ${holder.id}, which has completed`;
  } else if (object.inboxLength > 0) {
    return `has an inbox of length ${object.inboxLength}, but no invocation holds its lock`;
  }
  let waiting = 0;
  for (let seq = object.inboxHead; seq < object.inboxTail; seq++) {
    const entry = tables.inbox.get(inboxKey(key, seq));
    if (entry === undefined) continue;
    waiting += 1;
    if (tables.invocations.get(entry.id)?.status !== "queued")
      return `has ${entry.id} in its inbox, but that invocation is not queued`;
  }
  return waiting === object.inboxLength
    ? undefined
    : `has an inbox of length ${waiting}, expected ${object.inboxLength}`;
}

function checkSchedule(tables: Tables, row: Readonly<ScheduleRow>): string | undefined {
  const hasWork = row.ended === undefined || (row.waiting.length > 0 && row.running.length === 0);
  if (hasWork && tables.timers.get(row.timer) === undefined) return "has no timer, so it would never fire";
  const gone = row.running.find(
    ({ id }) =>
      tables.partitions.remoteOwnerOf(id) === undefined &&
      (tables.invocations.get(id)?.status ?? "completed") === "completed",
  );
  return gone === undefined ? undefined : `is waiting for its run ${gone.id}, which has completed`;
}

function checkTimer(tables: Tables, key: string, timer: Readonly<TimerRow>): string | undefined {
  // Skip `promises` timers, because the workflow may have started or been removed since the timer was set.
  if (timer.kind === "promises") return undefined;
  // A slice does nothing if its work no longer exists.
  if (isContinuationTimer(timer.kind)) return undefined;
  // A later slice removes this timer.
  if (tables.tasks.of(key).length > 0) return undefined;
  if (timer.kind === "schedule")
    return tables.schedules.get(timer.id)?.timer === key
      ? undefined
      : `is not the current timer of the schedule ${timer.id}`;
  if (timer.kind === "rate")
    return tables.buckets.get(timer.id)?.timer === key
      ? undefined
      : `is not the current timer of the bucket ${timer.id}`;
  const row = tables.invocations.get(timer.id);
  if (row === undefined) return `belongs to ${timer.id}, which does not exist`;
  if (timer.kind === "deadline") {
    const owner = timer.completionId === 0 ? row.extras : row.open.get(timer.completionId);
    return owner?.deadline === key ? undefined : `is a deadline of ${row.id} that no longer applies`;
  }
  if (timer.kind === "expiry")
    return row.extras?.expiry === key ? undefined : `would expire ${row.id}, which is no longer waiting`;
  if (timer.kind === "sleep") {
    return row.open.get(timer.completionId)?.timer === key
      ? undefined
      : `belongs to a sleep of ${row.id} that has ended`;
  }
  return row.timer === key ? undefined : `belongs to a ${timer.kind} of ${row.id} that has ended`;
}

// Checks that each outbox has the messages that its link lists.

function checkOutboxes({ partitions }: Tables, report: (subject: string, problem: string) => void): void {
  for (const to of partitions.others) {
    const subject = `the outbox for partition ${to}`;
    const link = partitions.link(to);
    let bytes = 0;
    for (let number = link.head; number < link.tail; number++) {
      const message = partitions.messages.get(partitionOutboxKey(to, number));
      if (message === undefined) report(subject, `lacks message ${number}`);
      bytes += message?.length ?? 0;
    }
    if (bytes !== link.bytes) report(subject, `has ${bytes} bytes, expected ${link.bytes}`);
  }
}

// Checks that a ready invocation will eventually be started or completed.

/** Returns a description of the problem, if there is one. */
function checkReadyInvocation(tables: Tables, row: Readonly<Invocation>): string | undefined {
  if (tables.restarts.ids.includes(row.id)) return undefined;
  const { handlerBucket, claim, expiry, isHeld, startsAfter } = row.extras ?? {};
  if (isHeld === true)
    return (startsAfter ?? restartBlocker(tables, row)) === undefined
      ? "is held without a reason, so it would never start"
      : undefined;
  if (row.inboxSeq === 0 && (expiry !== undefined || isNextOfGroup(tables, row))) return undefined;
  const isQueued = row.target.scope !== undefined || handlerBucket !== undefined;
  if (
    !isQueued ||
    idAtQueuePos(tables, queuePositionOf(row)) !== row.id ||
    (claim && idAtQueuePos(tables, claimPosition(claim)) !== row.id)
  )
    return "is ready, but not in the queue for a concurrency slot, so it would never start";
  // The queue is parked if an earlier invocation in it holds a claim. Checking that earlier invocation is then sufficient.
  const isParked = bucketAncestry(queuePositionOf(row).bucket).some(
    (bucket) => tables.buckets.get(bucket)?.isParked,
  );
  if (isParked && claim === undefined) return undefined;
  const isAtHandler = handlerBucket !== undefined && (claim === undefined || row.hasSlot);
  const awaited = isAtHandler ? bucketAncestry(handlerBucket) : scopeBuckets(row.target);
  if (awaited.some((bucket) => hasPendingSlice(tables, bucket))) return undefined;
  if (limitsAllowStart(tables, awaited))
    return "is ready although a concurrency slot is free, so it would never start";
  const isForgotten = awaited.some((bucket) => {
    const { timer = "", promised = 0 } = tables.buckets.get(bucket) ?? {};
    return !isWithinRate(tables, bucket) && promised === 0 && tables.timers.get(timer) === undefined;
  });
  return isForgotten ? "is waiting for a rate limit without a timer, so it would never start" : undefined;
}

function hasPendingSlice(tables: Tables, bucket: string): boolean {
  const row = tables.buckets.get(bucket);
  return (row?.isDraining ?? row?.sweep) !== undefined;
}

function isNextOfGroup(tables: Tables, row: Readonly<Invocation>): boolean {
  const key = callGroupKey(row);
  const group = key === undefined ? undefined : tables.groups.get(key);
  const status = group?.next === row.id ? tables.invocations.get(group.active)?.status : undefined;
  return status !== undefined && status !== "completed";
}

// Checks that the backlog agrees with the invocation rows, and that it will be served.

class BacklogInvariants {
  readonly #tables: Tables;
  /** The number of invocations found, by queue. */
  readonly #lengths = new Map<number, number>();
  #running = 0;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  /** Counts an invocation. Returns its problem, if it has one. */
  add(row: Readonly<Invocation>): string | undefined {
    if (row.status === "running") this.#running += 1;
    const position = row.extras?.backlog;
    if (position === undefined) return undefined;
    const [id, seq] = position;
    this.#lengths.set(id, (this.#lengths.get(id) ?? 0) + 1);
    if (row.status !== "ready" && row.status !== "backing-off")
      return `is in the backlog, but is ${row.status}`;
    const queue = this.#tables.backlog.queues.find((each) => each.id === id);
    const isQueued =
      queue?.deployment === (row.deployment ?? "") &&
      queue.hasSlots === row.hasSlot &&
      queue.head <= seq &&
      idAtBacklogPosition(this.#tables, position) === row.id;
    return isQueued ? undefined : "is missing from its queue in the backlog, so it would never start";
  }

  /** Yields the problems of the backlog itself. Call this after adding every invocation. */
  *problems(): Generator<string, void, undefined> {
    const tables = this.#tables;
    const { running, queues, breakers, timer } = tables.backlog;
    // The count can be lower, because earlier editions did not maintain it.
    if (running > this.#running) yield `counts ${running} running invocations, expected ${this.#running}`;
    for (const queue of queues) {
      const name = `${queue.service}/${queue.handler}`;
      if (queue.length !== this.#lengths.get(queue.id)) yield `has an incorrect count for ${name}`;
      if (nextBacklogAction(tables, queue) !== undefined && tables.timers.get(timer) === undefined)
        yield `has no timer, so the calls to ${name} would never start`;
    }
    for (const { deployment, throttle } of breakers)
      if (throttle !== undefined && tables.timers.get(throttle.timer) === undefined)
        yield `has no timer to probe the deployment ${deployment}`;
  }
}
