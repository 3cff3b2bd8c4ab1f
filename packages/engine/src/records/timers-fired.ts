/** Fires due timers. A timer fires once, because its row is removed first. */
import { type Failure, MessageType } from "@holdfast/protocol";

import { assert } from "../assert.ts";
import type { Invocation, WorkSliceTimerKind, TimerRow } from "../rows.ts";
import { forgetFiredDeadline } from "../rules/calls/deadlines.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { failureOfCode } from "../rules/core/rejections.ts";
import { isContinuationTimer } from "../rules/core/work-budget.ts";
import { runBacklogDrainTimer, startBreakerProbes } from "../rules/dispatch/backlog-drain.ts";
import { startQueuedCalls } from "../rules/dispatch/fair-scheduling.ts";
import { continueBucketDrain, continueBucketSweep } from "../rules/dispatch/limit-bucket-sweeps.ts";
import { startAttempt } from "../rules/dispatch/next-attempt.ts";
import { continuePermitGrants, continuePermitReport } from "../rules/dispatch/partition-permit-exchange.ts";
import { expireEvent, startEventRetention } from "../rules/events/event-topics.ts";
import { deliverDueEvents } from "../rules/journal/event-waits.ts";
import { completeAwaitedOperation } from "../rules/journal/journal.ts";
import { deliverPendingResults } from "../rules/journal/result-delivery.ts";
import { expireUnclaimedPromises } from "../rules/journal/unclaimed-promises.ts";
import { startDueInvocation, expireUnstartedInvocation } from "../rules/lifecycle/admission.ts";
import { continueCancelOnEventSweep } from "../rules/lifecycle/cancel-on-event.ts";
import { cancelOpenCall, cancelCallTree } from "../rules/lifecycle/cancel-tree.ts";
import { completeInvocation } from "../rules/lifecycle/completion.ts";
import { continueDeadlockSearches } from "../rules/lifecycle/deadlock.ts";
import { runDeferredTasks } from "../rules/lifecycle/run-deferred-tasks.ts";
import { continueSubscriberStarts, startEventBatch } from "../rules/lifecycle/start-subscribers.ts";
import { continueCalleeWait } from "../rules/lifecycle/wait-for-callees-on-failure.ts";
import { dropEmptyBucket } from "../rules/limits/limit-buckets.ts";
import { decayRateDebt, scheduleRateTimer } from "../rules/limits/rate-limits.ts";
import { markOutdated } from "../rules/restarts/restart-fields.ts";
import { staleStateKeysRead, detectOutdatedRestartState } from "../rules/restarts/state-validation.ts";
import { continueListRemoval } from "../rules/streams/state-lists.ts";
import { expireStream } from "../rules/streams/streams.ts";
import { timerDueAt } from "../tables/tables.ts";

/** Each function takes the subject of the timer. */
const SLICES: Readonly<Record<WorkSliceTimerKind, (context: ApplyContext, subject: string) => void>> = {
  limits: continueBucketDrain,
  "limit-sweep": continueBucketSweep,
  tasks: runDeferredTasks,
  deadlock: continueDeadlockSearches,
  backlog: runBacklogDrainTimer,
  probe: startBreakerProbes,
  stream: expireStream,
  list: continueListRemoval,
  event: expireEvent,
  "event-waiters": deliverDueEvents,
  "event-starts": continueSubscriberStarts,
  "event-cancels": continueCancelOnEventSweep,
  batch: startEventBatch,
  "permit-report": continuePermitReport,
  "permit-grants": continuePermitGrants,
  ending: continueCalleeWait,
};

export function fireTimers(context: ApplyContext, keys: readonly string[]): void {
  for (const key of keys) {
    const timer = context.tables.timers.get(key);
    // A schedule's timer fires through `schedules-due`, which carries the occurrences.
    if (timer === undefined || timer.kind === "schedule") continue;
    if (timerDueAt(key) > context.at || (context.budget <= 0 && isContinuationTimer(timer.kind))) {
      // The timer service's clock was ahead of the record's time, or the budget is exhausted. The service has already
      // dropped the timer, so set it again. A postponed slice keeps its key, so concurrent operations alternate.
      context.effects.push({ kind: "set-timer", key, due: timerDueAt(key) });
      continue;
    }
    context.tables.timers.delete(key);
    // See `timerDueAt`. The other retention timers check for themselves what has expired.
    if (timer.kind === "event" && key.includes("NaN")) startEventRetention(context, timer.id);
    else fireTimer(context, key, timer);
  }
}

function fireTimer(context: ApplyContext, key: string, timer: TimerRow): void {
  switch (timer.kind) {
    case "sleep": {
      const completion = {
        type: MessageType.SleepCompletion,
        result: { kind: "void" },
        cause: "timer",
      } as const;
      deliverPendingResults(context, timer.id);
      completeAwaitedOperation(context, { ...timer, kind: "sleep", source: key }, completion);
      return;
    }
    case "start": {
      const row = context.tables.invocations.edit(timer.id);
      assert(row.status === "scheduled", `start timer of ${row.id}, which is ${row.status}`);
      row.timer = "";
      row.modifiedAt = context.at;
      startDueInvocation(context, row);
      return;
    }
    case "retry": {
      const row = context.tables.invocations.edit(timer.id);
      assert(
        row.status === "backing-off" || row.status === "suspended",
        `retry timer of ${row.id}, which is ${row.status}`,
      );
      row.timer = "";
      if (detectOutdatedRestartState(context, row)) failOutdatedRestart(context, row);
      else startAttempt(context, row);
      return;
    }
    case "promises":
      expireUnclaimedPromises(context, timer.id);
      return;
    case "expiry":
      expireUnstartedInvocation(context, context.tables.invocations.edit(timer.id));
      return;
    case "deadline":
      passDeadline(context, key, timer);
      return;
    case "rate":
      decayRateDebt(context, timer.id);
      startQueuedCalls(context, [timer.id]);
      scheduleRateTimer(context, timer.id);
      dropEmptyBucket(context.tables, timer.id);
      return;
    case "schedule":
      return;
    default:
      SLICES[timer.kind](context, timer.id);
  }
}

function passDeadline(context: ApplyContext, key: string, { id, completionId }: TimerRow): void {
  const known = context.tables.invocations.get(id);
  const operation = known?.open.get(completionId);
  // The timers of a completed caller can be waiting for their removal.
  if (known?.extras?.deadline !== key && operation?.deadline !== key) return;
  const row = context.tables.invocations.edit(id);
  if (operation?.deadline === key) {
    const { deadline: _deadline, ...rest } = operation;
    row.open.set(completionId, rest);
    cancelOpenCall(context, row, completionId, "timeout");
    return;
  }
  forgetFiredDeadline(row);
  cancelCallTree(context, id, "", "timeout");
}

// Fails an outdated invocation. See `state-validation.ts`.

const NAMES_MAX = 10;
const NAME_LENGTH_MAX = 100;

/** The callees of kept calls are not cancelled, because the next restart waits for them again. */
export function failOutdatedRestart(context: ApplyContext, row: Invocation): void {
  const isEdited = row.extras?.isEdited === true;
  markOutdated(context.tables, row, isEdited);
  completeInvocation(context, row, { kind: "failure", failure: outdatedFailure(row, isEdited) });
}

function outdatedFailure(row: Readonly<Invocation>, isEdited: boolean): Failure {
  const { source } = row;
  const changed = staleStateKeysRead(row);
  const names = changed
    .slice(0, NAMES_MAX)
    .map((name) => (name === "" ? "the set of keys" : JSON.stringify(name.slice(0, NAME_LENGTH_MAX))));
  if (changed.length > NAMES_MAX) names.push(`${changed.length - NAMES_MAX} more`);
  const remedy = isEdited ? `restart ${source.id} with the same edit and` : "restart with";
  const message =
    `The restart did not run, because state that the original invocation read has changed: ${names.join(", ")}. ` +
    `If the kept results do not depend on that state, ${remedy} --reread-state`;
  return failureOfCode(409, "restart-unsafe", message);
}
