/** Fires due timers. A timer fires once, because its row is removed first. */
import { MessageType } from "@holdfast/protocol";

import { assert, unreachable } from "../assert.ts";
import type { TimerRow } from "../rows.ts";
import { becomeDue, expireWaiting } from "../rules/admission.ts";
import { drainBacklog, probeDeployment } from "../rules/backlog-drain.ts";
import { continueDeadlockSearches } from "../rules/deadlock-slices.ts";
import { deliverPending } from "../rules/deliveries.ts";
import type { Fold } from "../rules/fold.ts";
import { completeOperation } from "../rules/journal.ts";
import { dropEmptyBucket } from "../rules/limit-buckets.ts";
import { payOff, watchDebt } from "../rules/limit-rates.ts";
import { continueDrain, continueSweep } from "../rules/limit-sweeps.ts";
import { startWaiting } from "../rules/limit-turns.ts";
import { startAttempt } from "../rules/next-attempt.ts";
import { runTasks } from "../rules/run-tasks.ts";
import { isSlice } from "../rules/slices.ts";
import { forgetUnclaimed } from "../rules/unclaimed-promises.ts";
import { timerDue } from "../tables/tables.ts";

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
    fireTimer(fold, key, timer);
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
      startAttempt(fold, row);
      return;
    }
    case "promises":
      forgetUnclaimed(fold, timer.id);
      return;
    case "expiry":
      expireWaiting(fold, fold.tables.invocations.edit(timer.id));
      return;
    case "rate":
      payOff(fold, timer.id);
      startWaiting(fold, [timer.id]);
      watchDebt(fold, timer.id);
      dropEmptyBucket(fold.tables, timer.id);
      return;
    case "limits":
      continueDrain(fold, timer.id);
      return;
    case "limit-sweep":
      continueSweep(fold, timer.id);
      return;
    case "tasks":
      runTasks(fold, timer.id);
      return;
    case "deadlock":
      continueDeadlockSearches(fold);
      return;
    case "backlog":
      drainBacklog(fold);
      return;
    case "probe":
      probeDeployment(fold, timer.id);
      return;
    case "schedule":
      return;
    default:
      unreachable(timer.kind, "timer kind");
  }
}
