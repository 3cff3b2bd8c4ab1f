/**
 * The state machine. Every change to a partition's state goes through `apply(record)`. It is synchronous and uses no clock,
 * no random numbers, and no I/O other than reading rows of the latest checkpoint. The same records produce the same tables
 * on every machine, so replaying the log after a crash restores the previous state.
 */
import type { Effect, Outcome } from "./effect.ts";
import { isConfigurationRecord, type LogRecord, type RecordBody } from "./record.ts";
import { applyAction } from "./records/actions.ts";
import { loseAttempt } from "./records/attempt-lost.ts";
import { applyAttemptMessages } from "./records/attempt-messages/attempt-messages.ts";
import { breakDeadlock } from "./records/break-deadlock.ts";
import { changeSchedule } from "./records/change-schedule.ts";
import { completePromiseFromOutside } from "./records/complete-promise.ts";
import { changeConfiguration } from "./records/configuration.ts";
import { deleteEvents, forgetEvents } from "./records/delete-events.ts";
import { emitEvent } from "./records/emit-event.ts";
import { startEngine } from "./records/engine-started.ts";
import { expireInvocations } from "./records/expire.ts";
import { invoke } from "./records/invoke.ts";
import { keepDocuments } from "./records/keep-documents.ts";
import { moveInvocation } from "./records/move.ts";
import { patchState } from "./records/patch-state.ts";
import { receive } from "./records/receive.ts";
import { redeliverEvent } from "./records/redeliver-event.ts";
import { applyRestartSlice } from "./records/restart-slice.ts";
import { fireSchedules } from "./records/schedules-due.ts";
import { sendSignal } from "./records/signal.ts";
import { fireTimers } from "./records/timers-fired.ts";
import { trimStreams } from "./records/trim-streams.ts";
import { watchBacklog } from "./rules/backlog-drain.ts";
import { followDeclaredSchedules } from "./rules/declared-schedules.ts";
import type { Fold, FoldWatcher } from "./rules/fold.ts";
import { countRunning, watchPermits } from "./rules/limit-reports.ts";
import { followSubscribers } from "./rules/lost-subscriptions.ts";
import { budgetOf } from "./rules/slices.ts";
import type { Tables } from "./tables/tables.ts";

const OK: Outcome = { ok: true };

export type Applied = { readonly outcome: Outcome; readonly effects: readonly Effect[] };

export class Partition {
  readonly tables: Tables;
  readonly #fold: Fold;

  constructor(tables: Tables, watcher?: FoldWatcher) {
    this.tables = tables;
    this.#fold = {
      tables,
      watcher,
      at: tables.meta.now,
      effects: [],
      budget: 0,
      backlogged: 0,
      dequeued: "",
    };
  }

  /** Applies one record. The caller performs the effects once the record is durable, and discards them during replay. */
  apply(record: LogRecord): Applied {
    const fold = this.#fold;
    // The partition's clock never moves backward, even if the system clock does.
    fold.at = Math.max(record.at, this.tables.meta.now);
    fold.effects = [];
    fold.backlogged = 0;
    fold.budget = budgetOf(this.tables.settings);
    if (fold.at > this.tables.meta.now) this.tables.editMeta().now = fold.at;
    this.tables.begin();
    const { services, subscribers } = this.tables;
    const outcome = applyBody(fold, record.body);
    if (this.tables.services !== services) followDeclaredSchedules(fold);
    if (this.tables.subscribers !== subscribers) followSubscribers(this.tables, subscribers);
    if (record.documents !== undefined && outcome.ok && outcome.detail?.unchanged !== true)
      keepDocuments(this.tables, record.documents);
    watchBacklog(fold);
    watchPermits(fold);
    this.tables.end();
    return { outcome, effects: fold.effects };
  }
}

function applyBody(fold: Fold, body: RecordBody): Outcome {
  switch (body.kind) {
    case "engine-started":
      startEngine(fold, body);
      return OK;
    case "invoke":
      return invoke(fold, body);
    case "attempt-messages":
      return applyAttemptMessages(fold, body);
    case "attempt-lost":
      return loseAttempt(fold, body);
    case "timers-fired":
      fireTimers(fold, body.keys);
      return OK;
    case "signal":
      return sendSignal(fold, body, body.result, body.cause);
    case "complete-promise":
      return completePromiseFromOutside(fold, body);
    case "expire":
      return expireInvocations(fold, body);
    case "trim-streams":
      return trimStreams(fold, body);
    case "receive":
      return receive(fold, body);
    case "set-placement":
      fold.tables.partitions.setPlacement(body.placement);
      return OK;
    case "count-running":
      countRunning(fold, body);
      return OK;
    case "patch-state":
      return patchState(fold, body);
    case "move":
      return moveInvocation(fold, body);
    case "change-schedule":
      return changeSchedule(fold, body);
    case "schedules-due":
      fireSchedules(fold, body.ticks);
      return OK;
    case "restart-slice":
      return applyRestartSlice(fold, body);
    case "emit-event":
      return emitEvent(fold, body);
    case "delete-events":
      return deleteEvents(fold, body);
    case "forget-events":
      return forgetEvents(fold, body);
    case "redeliver-event":
      return redeliverEvent(fold, body);
    case "break-deadlock":
      return breakDeadlock(fold, body);
    case "keep-documents":
      return OK;
    default:
      return isConfigurationRecord(body) ? changeConfiguration(fold, body) : applyAction(fold, body);
  }
}
