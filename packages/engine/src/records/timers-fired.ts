/** Fires due timers. A timer fires once, because its row is removed first. */
import { MessageType } from "@holdfast/protocol";

import { assert } from "../assert.ts";
import type { SliceKind, TimerRow } from "../rows.ts";
import { becomeDue, expireWaiting } from "../rules/admission.ts";
import { drainBacklog, probeDeployment } from "../rules/backlog-drain.ts";
import { continueCancelSweep } from "../rules/cancel-on.ts";
import { cancelCall, cancelCallTree } from "../rules/cancel-tree.ts";
import { continueDeadlockSearches } from "../rules/deadlock-slices.ts";
import { deliverPending } from "../rules/deliveries.ts";
import { continueEnding } from "../rules/ending.ts";
import { continueStarts, startBatch } from "../rules/event-starts.ts";
import { expireEvent, startEventRetention } from "../rules/event-topics.ts";
import { deliverDue } from "../rules/event-waits.ts";
import { setExtras, type Fold } from "../rules/fold.ts";
import { completeOperation } from "../rules/journal.ts";
import { dropEmptyBucket } from "../rules/limit-buckets.ts";
import { payOff, watchDebt } from "../rules/limit-rates.ts";
import { continueGrants, continueReport } from "../rules/limit-reports.ts";
import { continueDrain, continueSweep } from "../rules/limit-sweeps.ts";
import { startWaiting } from "../rules/limit-turns.ts";
import { removeList } from "../rules/lists.ts";
import { startAttempt } from "../rules/next-attempt.ts";
import { failOutdated } from "../rules/outdated-failure.ts";
import { runTasks } from "../rules/run-tasks.ts";
import { isSlice } from "../rules/slices.ts";
import { checkOutdated } from "../rules/state-validation.ts";
import { expireStream } from "../rules/streams.ts";
import { forgetUnclaimed } from "../rules/unclaimed-promises.ts";
import { timerDue } from "../tables/tables.ts";

/** Each function takes the subject of the timer. */
const SLICES: Readonly<Record<SliceKind, (fold: Fold, subject: string) => void>> = {
  limits: continueDrain,
  "limit-sweep": continueSweep,
  tasks: runTasks,
  deadlock: continueDeadlockSearches,
  backlog: drainBacklog,
  probe: probeDeployment,
  stream: expireStream,
  list: removeList,
  event: expireEvent,
  "event-waiters": deliverDue,
  "event-starts": continueStarts,
  "event-cancels": continueCancelSweep,
  batch: startBatch,
  "permit-report": continueReport,
  "permit-grants": continueGrants,
  ending: continueEnding,
};

export function fireTimers(fold: Fold, keys: readonly string[]): void {
  for (const key of keys) {
    const timer = fold.tables.timers.get(key);
    // A schedule's timer fires through `schedules-due`, which carries the occurrences.
    if (timer === undefined || timer.kind === "schedule") continue;
    if (timerDue(key) > fold.at || (fold.budget <= 0 && isSlice(timer.kind))) {
      // The timer service's clock was ahead of the record's time, or the budget is exhausted. The service has already
      // dropped the timer, so set it again. A postponed slice keeps its key, so concurrent operations alternate.
      fold.effects.push({ kind: "set-timer", key, due: timerDue(key) });
      continue;
    }
    fold.tables.timers.delete(key);
    // See `timerDue`. The other retention timers check for themselves what has expired.
    if (timer.kind === "event" && key.includes("NaN")) startEventRetention(fold, timer.id);
    else fireTimer(fold, key, timer);
  }
}

function fireTimer(fold: Fold, key: string, timer: TimerRow): void {
  switch (timer.kind) {
    case "sleep": {
      const completion = {
        type: MessageType.SleepCompletion,
        result: { kind: "void" },
        cause: "timer",
      } as const;
      deliverPending(fold, timer.id);
      completeOperation(fold, { ...timer, kind: "sleep", source: key }, completion);
      return;
    }
    case "start": {
      const row = fold.tables.invocations.edit(timer.id);
      assert(row.status === "scheduled", `start timer of ${row.id}, which is ${row.status}`);
      row.timer = "";
      row.modifiedAt = fold.at;
      becomeDue(fold, row);
      return;
    }
    case "retry": {
      const row = fold.tables.invocations.edit(timer.id);
      assert(
        row.status === "backing-off" || row.status === "suspended",
        `retry timer of ${row.id}, which is ${row.status}`,
      );
      row.timer = "";
      if (checkOutdated(fold, row)) failOutdated(fold, row);
      else startAttempt(fold, row);
      return;
    }
    case "promises":
      forgetUnclaimed(fold, timer.id);
      return;
    case "expiry":
      expireWaiting(fold, fold.tables.invocations.edit(timer.id));
      return;
    case "deadline":
      passDeadline(fold, key, timer);
      return;
    case "rate":
      payOff(fold, timer.id);
      startWaiting(fold, [timer.id]);
      watchDebt(fold, timer.id);
      dropEmptyBucket(fold.tables, timer.id);
      return;
    case "schedule":
      return;
    default:
      SLICES[timer.kind](fold, timer.id);
  }
}

function passDeadline(fold: Fold, key: string, { id, completionId }: TimerRow): void {
  const known = fold.tables.invocations.get(id);
  const operation = known?.open.get(completionId);
  // The timers of a completed caller can be waiting for their removal.
  if (known?.extras?.deadline !== key && operation?.deadline !== key) return;
  const row = fold.tables.invocations.edit(id);
  if (operation?.deadline === key) {
    const { deadline: _deadline, ...rest } = operation;
    row.open.set(completionId, rest);
    cancelCall(fold, row, completionId, "timeout");
    return;
  }
  setExtras(row, { deadline: undefined });
  cancelCallTree(fold, id, "", "timeout");
}
