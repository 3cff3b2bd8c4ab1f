/**
 * The state machine. Every change to a partition's state goes through `apply(record)`. It is synchronous and uses no clock,
 * no random numbers, and no I/O other than reading rows of the latest checkpoint. The same records produce the same tables
 * on every machine, so replaying the log after a crash restores the previous state.
 */
import type { Effect, ApplyOutcome } from "./effect.ts";
import { isConfigurationRecord, type LogRecord, type RecordBody } from "./log-record.ts";
import { applyAttemptLost } from "./records/attempt-lost.ts";
import { applyAttemptMessages } from "./records/attempt-messages/attempt-messages.ts";
import { breakDeadlock } from "./records/break-deadlock.ts";
import { applyChangeSchedule } from "./records/change-schedule.ts";
import { applyCompletePromiseRecord } from "./records/complete-promise.ts";
import { changeConfiguration } from "./records/configuration.ts";
import { applyCountInFlight } from "./records/count-in-flight.ts";
import { applyDropEmptyObjects } from "./records/drop-empty-objects.ts";
import { applyEmitRecord } from "./records/emit-event.ts";
import { applyEngineStarted } from "./records/engine-started.ts";
import { applyEventAnswer } from "./records/event-questions.ts";
import { applyInvoke } from "./records/invoke.ts";
import { moveInvocation } from "./records/move-invocation.ts";
import { applyAdminAction } from "./records/operator-actions.ts";
import { applyPatchState } from "./records/patch-state.ts";
import { applyPartitionMessages } from "./records/receive-partition-messages.ts";
import { expireInvocations } from "./records/remove-invocations.ts";
import { applyRestartSlice } from "./records/restart-slice.ts";
import { applyDeleteEvents, redeliverEvent, dropExpiredEventMarkers } from "./records/retained-events.ts";
import { fireSchedules } from "./records/schedules-due.ts";
import { sendSignal } from "./records/signal.ts";
import { applyDocumentChanges } from "./records/store-documents.ts";
import { fireTimers } from "./records/timers-fired.ts";
import { trimStreams } from "./records/trim-streams.ts";
import type { ApplyContext, StateMachineObserver } from "./rules/core/apply-context.ts";
import { workBudgetPerRecord } from "./rules/core/work-budget.ts";
import { drainBacklogAfterRecord } from "./rules/dispatch/backlog-drain.ts";
import { recountPermitUse, schedulePermitReports } from "./rules/dispatch/partition-permit-exchange.ts";
import { trackLostSubscriptions } from "./rules/events/events-without-subscribers.ts";
import { applyFailureReceipt } from "./rules/restarts/unhandled-failures.ts";
import { syncDeclaredSchedules } from "./rules/schedules/declared-schedules.ts";
import type { Tables } from "./tables/tables.ts";

const OK: ApplyOutcome = { ok: true };

export type ApplyResult = { readonly outcome: ApplyOutcome; readonly effects: readonly Effect[] };

export class StateMachine {
  readonly tables: Tables;
  readonly #context: ApplyContext;

  constructor(tables: Tables, watcher?: StateMachineObserver) {
    this.tables = tables;
    this.#context = {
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
  apply(record: LogRecord): ApplyResult {
    const context = this.#context;
    const { tables } = this;
    const { at } = record;
    // The partition's clock never moves backward, even if the system clock does.
    if (at > tables.meta.now) tables.editMeta().now = at;
    context.at = tables.meta.now;
    context.effects = [];
    context.backlogged = 0;
    context.budget = workBudgetPerRecord(tables.settings);
    tables.begin();
    const { services, subscribers } = tables;
    const outcome = applyBody(context, record.body);
    // The subscribers are derived from the services, so they change only together.
    if (tables.services !== services) {
      syncDeclaredSchedules(context);
      if (tables.subscribers !== subscribers) trackLostSubscriptions(tables, subscribers);
    }
    if (record.documents !== undefined && outcome.ok && outcome.detail?.unchanged !== true)
      applyDocumentChanges(tables, record.documents);
    drainBacklogAfterRecord(context);
    schedulePermitReports(context);
    tables.end();
    return { outcome, effects: context.effects };
  }
}

function applyBody(context: ApplyContext, body: RecordBody): ApplyOutcome {
  switch (body.kind) {
    case "engine-started":
      applyEngineStarted(context, body);
      return OK;
    case "invoke":
      return applyInvoke(context, body);
    case "attempt-messages":
      return applyAttemptMessages(context, body);
    case "attempt-lost":
      return applyAttemptLost(context, body);
    case "timers-fired":
      fireTimers(context, body.keys);
      return OK;
    case "signal":
      return sendSignal(context, body, body.result, body.cause);
    case "complete-promise":
      return applyCompletePromiseRecord(context, body);
    case "expire":
      return expireInvocations(context, body);
    case "trim-streams":
      return trimStreams(context, body);
    case "receive":
      return applyPartitionMessages(context, body);
    case "set-placement":
      context.tables.partitions.setPlacement(body.placement);
      return OK;
    case "count-in-flight":
      applyCountInFlight(context, body);
      return OK;
    case "count-running":
      recountPermitUse(context, body);
      return OK;
    case "patch-state":
      return applyPatchState(context, body);
    case "move":
      return moveInvocation(context, body);
    case "change-schedule":
      return applyChangeSchedule(context, body);
    case "schedules-due":
      fireSchedules(context, body.ticks);
      return OK;
    case "restart-slice":
      return applyRestartSlice(context, body);
    case "emit-event":
      return applyEmitRecord(context, body);
    case "delete-events":
      return applyDeleteEvents(context, body);
    case "drop-empty-objects":
      return applyDropEmptyObjects(context, body);
    case "failure-receipt":
      return applyFailureReceipt(context, body.id);
    case "answer-event-question":
      return applyEventAnswer(context, body);
    case "forget-events":
      return dropExpiredEventMarkers(context, body);
    case "redeliver-event":
      return redeliverEvent(context, body);
    case "break-deadlock":
      return breakDeadlock(context, body);
    case "keep-documents":
      return OK;
    default:
      return isConfigurationRecord(body)
        ? changeConfiguration(context, body)
        : applyAdminAction(context, body);
  }
}
