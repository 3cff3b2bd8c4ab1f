import type { Effect } from "../../effect.ts";
import type { EventInput } from "../../event-rows.ts";
import type { IdlePeriod, Invocation, InvocationStatus, InvocationExtras } from "../../rows.ts";
import { IDLE_PERIODS_MAX } from "../../settings.ts";
import { toObjectRowKey, type Tables } from "../../tables/tables.ts";
/** The context that is passed to every function of the state machine. */

/**
 * Observes invocations in order to count events. The tables do not depend on the watcher, so a replay without one gives the
 * same result. A watcher must not modify or retain the rows.
 */
export interface StateMachineObserver {
  /** Called for a new invocation. Its status is "queued" until it enters another one in the same record. */
  created(row: Readonly<Invocation>): void;
  /** Called before the status changes. An invocation that is completing already has its result. */
  entering(row: Readonly<Invocation>, status: InvocationStatus): void;
  /** Called when a step succeeds on its first execution, which took `ms`. */
  stepSucceeded(row: Readonly<Invocation>, name: string, ms: number): void;
  /** Called when a completed invocation is removed. */
  removed(row: Readonly<Invocation>): void;
  /** Called before the journal of an unreceived failure is removed, with or without its invocation. */
  failureExpiring?(tables: Tables, id: string): void;
  /** Called for the receipt of a failure, even if its invocation has been removed. */
  failureReceived?(id: string): void;
  /** Called when the coordinator accepts an event. */
  eventAccepted?(event: EventInput): void;
  /** Called when an invocation begins a wait for an event. */
  eventAwaited?(name: string): void;
  /** Called when a new wait for `target` may have closed a cycle through other partitions. */
  awaited?(target: Readonly<Invocation>): void;
}

export type ApplyContext = {
  readonly tables: Tables;
  readonly watcher: StateMachineObserver | undefined;
  /** Time of the record being applied. */
  at: number;
  /** Effects of the record being applied, in order. */
  effects: Effect[];
  /** The units of work that the record being applied has left. See `work-budget.ts`. */
  budget: number;
  /** Set while a handler's call is being submitted, at which point the caller is not yet a waiter of the callee. */
  newCall?: { readonly caller: string; readonly callee: string; readonly isCleanup: boolean } | undefined;
  /** The number of invocations that the record being applied has added to the backlog. */
  backlogged: number;
  /** The id of the invocation that is being started from the backlog, or "". It has precedence over the waiting ones. */
  dequeued: string;
};

/** Changes the status of an invocation. All changes go through here, so that the watcher's counts are exact. */
export function setCallStatus(context: ApplyContext, row: Invocation, status: InvocationStatus): void {
  context.watcher?.entering(row, status);
  if (row.startedAt !== 0) recordIdlePeriod(row, status, context.at);
  if ((row.status === "running") !== (status === "running") && context.tables.hasBehavior("backlog")) {
    const backlog = context.tables.editBacklog();
    backlog.running = Math.max(0, backlog.running + (status === "running" ? 1 : -1));
  }
  row.status = status;
  if (row.extras?.isPauseRequested === true && status !== "paused")
    setExtras(row, { isPauseRequested: undefined });
  if (row.extras?.isAwaitedDelay !== true) return;
  setExtras(row, { isAwaitedDelay: undefined });
  context.tables.deadlocks.countAwaitedDelay(toObjectRowKey(row.target), -1);
}

/**
 * Updates some of an invocation's extras. `undefined` removes a field. The object is copied, because a record or a reader may
 * share it. `invocation-extras.ts` names the module that may write each field.
 */
export function setExtras(
  row: Invocation,
  changes: { readonly [Name in keyof InvocationExtras]: InvocationExtras[Name] | undefined },
): void {
  const kept = Object.entries({ ...row.extras, ...changes }).filter(([, value]) => value !== undefined);
  row.extras = kept.length === 0 ? undefined : Object.fromEntries(kept);
}

/**
 * The reason why a command cannot be applied. The attempt fails with this error. Neither the command nor any later message
 * is recorded.
 */
export type Rejection = { readonly code: string; readonly message: string };

// Records the periods in which an invocation had no attempt, so that operators can see how the invocation spent its time.

const BREAKS: ReadonlySet<InvocationStatus> = new Set<IdlePeriod["why"]>([
  "suspended",
  "ready",
  "backing-off",
  "paused",
]);

/** Updates the breaks on a status change. `status` is the new status. */
function recordIdlePeriod({ breaks }: Invocation, status: InvocationStatus, at: number): void {
  const last = breaks.at(-1);
  if (last?.to === 0) {
    breaks.pop();
    if (at > last.from) breaks.push({ ...last, to: at });
  }
  if (!BREAKS.has(status)) return;
  if (breaks.length === IDLE_PERIODS_MAX) joinNearest(breaks);
  breaks.push({ why: status as IdlePeriod["why"], from: at, to: 0 });
}

/** Merges the two breaks with the shortest gap between them. The result takes the reason of the longer break. */
function joinNearest(breaks: IdlePeriod[]): void {
  const gapAfter = (index: number): number =>
    (breaks[index + 1]?.from ?? Infinity) - (breaks[index]?.to ?? 0);
  let nearest = 0;
  for (let index = 1; index < breaks.length - 1; index++)
    if (gapAfter(index) < gapAfter(nearest)) nearest = index;
  const [one, other] = breaks.slice(nearest, nearest + 2);
  if (one === undefined || other === undefined) return;
  const { why } = one.to - one.from >= other.to - other.from ? one : other;
  breaks.splice(nearest, 2, { why, from: one.from, to: other.to });
}

/** Counts a scheduled invocation that has a waiter. `setCallStatus` ends the count. */
export function markAwaitedDelay(tables: Tables, row: Invocation): void {
  setExtras(row, { isAwaitedDelay: true });
  tables.deadlocks.countAwaitedDelay(toObjectRowKey(row.target), 1);
}

/** Records an operator's pause of an invocation that is already paused. `setCallStatus` removes the mark. */
export function markPauseRequested(row: Invocation): void {
  setExtras(row, { isPauseRequested: true });
}
