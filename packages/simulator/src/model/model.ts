/**
 * The reference model of a partition. It defines the result of every record based on the documentation, independently of the
 * engine's code. It consumes the log's records in order and tracks the observable state. It is deliberately naive.
 * `compare.ts` compares it with the product's tables.
 *
 * Not modeled: informational events and tags, the wording of messages, timestamps that affect no decision (created,
 * modified, started), retry jitter, the budget of a record, and the limits on cycle detection and on the number of rules.
 * docs/internals/testing.md#simulated-partitions lists what is not modeled with several partitions.
 */

import type { DocumentChange, LogRecord, RecordBody } from "@holdfast/engine";

import { becomeDue, expireWaiting } from "./admission.ts";
import { attemptLost, attemptMessages } from "./attempts.ts";
import { fireEnding, cancelCall } from "./callees.ts";
import { changeConfiguration, type Detail } from "./configuration.ts";
import { runStack } from "./deferred-stops.ts";
import { emit, expireEvent, startBatch } from "./events.ts";
import { engineFailure } from "./formatting.ts";
import { countInFlightRecord } from "./in-flight-limits.ts";
import { completeCommand, cancel, complete, startAttempt, startReady } from "./lifecycle.ts";
import { payDebt, setTimers } from "./limit-buckets.ts";
import { ModelState, Refused, type ModelEffect } from "./model-state.ts";
import { patchState } from "./object-state.ts";
import { answerEventQuestion, applyAction, expireAll, move, restartInOneSlice } from "./operators.ts";
import { completePromise } from "./promises.ts";
import { receive } from "./receive.ts";
import { changeSchedule, syncDeclaredSchedules, tick } from "./schedules.ts";
import { signal } from "./signals.ts";
import { checkOutdated } from "./state-validation.ts";
import { dropEmptyObjects } from "./state-versions.ts";
import { trim, trimStreams } from "./streams.ts";
import { inputOf, invoke } from "./submit.ts";
import { forgetUnclaimed } from "./unclaimed-promises.ts";

export type ModelOutcome =
  | { readonly ok: true; readonly detail: Detail | undefined }
  | { readonly ok: false; readonly code: string };

export type ModelApplied = { readonly outcome: ModelOutcome; readonly effects: readonly ModelEffect[] };

export class Model {
  readonly state = new ModelState();

  apply({ at, body, documents = [] }: LogRecord): ModelApplied {
    const { state } = this;
    state.now = Math.max(state.now, at);
    state.effects = [];
    state.sent = [];
    state.affected = new Set();
    try {
      const detail = applyBody(state, body) ?? undefined;
      if (body.kind.endsWith("-deployment") || body.kind === "retire-service") syncDeclaredSchedules(state);
      if (detail?.unchanged !== true) keep(state, documents);
      return { outcome: { ok: true, detail }, effects: state.effects };
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      return { outcome: { ok: false, code: error.code }, effects: state.effects };
    }
  }
}

const UNCOVERED = {
  "count-running": "limit rules that span partitions",
  "break-deadlock": "deadlocks that span partitions",
  "delete-events": "an operator's changes to events",
  "redeliver-event": "an operator's changes to events",
} as const;

function applyBody(state: ModelState, body: RecordBody): Detail | undefined | void {
  switch (body.kind) {
    case "engine-started":
      state.epoch = body.epoch;
      state.settings = body.settings;
      return;
    case "invoke":
      return invoke(state, body, inputOf(body.input));
    case "attempt-messages":
      return attemptMessages(state, body);
    case "attempt-lost":
      return attemptLost(state, body);
    case "timers-fired":
      for (const key of body.keys) fire(state, key);
      return;
    case "signal":
      return signal(state, body);
    case "complete-promise":
      return completePromise(state, body);
    case "expire":
      return expireAll(state, body);
    case "trim-streams":
      return trimStreams(state, body);
    case "register-deployment":
    case "remove-deployment":
    case "update-deployment":
    case "configure-service":
    case "retire-service":
    case "change-limit-rules":
    case "set-tag-paths":
      return changeConfiguration(state, body);
    case "patch-state":
      return patchState(state, body);
    case "move":
      return move(state, body);
    case "change-schedule":
      return changeSchedule(state, body);
    case "schedules-due":
      return body.ticks.forEach((each) => tick(state, each));
    case "answer-event-question":
      return answerEventQuestion(state, body);
    case "failure-receipt":
    case "keep-documents":
      return;
    case "emit-event":
      return emit(state, body.event, body.recipients);
    case "receive":
      return receive(state, body);
    case "set-placement":
      state.placement = body.placement;
      return;
    case "count-in-flight":
      countInFlightRecord(state, body);
      return startReady(state);
    case "drop-empty-objects":
      return dropEmptyObjects(state, body.keys);
    case "forget-events":
      return dropEventMarkers(state, body.events);
    case "count-running":
    case "break-deadlock":
    case "delete-events":
    case "redeliver-event":
      throw new Error(`The model does not cover ${UNCOVERED[body.kind]}`);
    case "restart-slice":
      return restartInOneSlice(state, body);
    default:
      return applyAction(state, body);
  }
}

function dropEventMarkers(state: ModelState, events: ReadonlyArray<readonly [string, number]>): void {
  for (const [topic, position] of events)
    if (state.expiredEvents.get(topic) === position) state.expiredEvents.delete(topic);
}

/** Applies a record's document changes. They take effect only if the record itself changes something. */
function keep({ documents }: ModelState, changes: readonly DocumentChange[]): void {
  for (const { key, text } of changes)
    if (text === undefined) documents.delete(key);
    else documents.set(key, text);
}

/** Fires a timer. Its key contains the due time and the timer's number. A timer fires only once, and never early. */
function fire(state: ModelState, key: string): void {
  const [, due, number, bucket] = /^(\d+)-(\d+)(?:-(.*)#)?$/.exec(key) ?? [];
  if (bucket !== undefined && payDebt(state, bucket, Number(due))) {
    startReady(state);
    setTimers(state, [bucket]);
  }
  const timer = state.timers.get(Number(number));
  if (timer === undefined || Number(due) < timer.due[0] || Number(due) > timer.due[1]) return;
  if (Number(due) > state.now || timer.kind === "schedule") return;
  state.timers.delete(Number(number));
  if (timer.kind === "promises") return forgetUnclaimed(state, timer.id);
  if (timer.kind === "stream") return trim(state, timer.id);
  if (timer.kind === "event") return expireEvent(state, timer.id);
  if (timer.kind === "batch") return startBatch(state, timer.id);
  if (timer.kind === "tasks") return runStack(state, { name: timer.id });
  const invocation = state.invocations.get(timer.id);
  if (invocation === undefined) return;
  if (timer.kind === "sleep")
    completeCommand(state, invocation, timer.completionId, { kind: "void" }, "timer");
  else if (timer.kind === "ending") fireEnding(state, invocation);
  else if (timer.kind === "start") becomeDue(state, invocation);
  else if (timer.kind === "deadline" && timer.completionId === 0) cancel(state, invocation, "", "timeout");
  else if (timer.kind === "deadline") cancelCall(state, invocation, timer.completionId, "timeout");
  else if (timer.kind === "expiry") expireWaiting(state, invocation);
  else if (checkOutdated(state, invocation)) {
    invocation.isOutdated = true;
    const original = state.invocations.get(invocation.source.id);
    if (original?.restartedAs === invocation.id) original.outdatedRestart = invocation.id;
    complete(state, invocation, engineFailure(409, "restart-unsafe"));
  } else startAttempt(state, invocation);
}
