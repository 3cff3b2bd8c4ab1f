/**
 * Models the state of schedules (docs/guides/schedules.md). A schedule keeps a list of all its occurrences. Its counts and its
 * running and waiting occurrences are derived from that list.
 */

import type { StoredScheduleSettings } from "@holdfast/protocol";

import { summarizeEnding } from "./endings.ts";
import { ANY_TEXT } from "./formatting.ts";
import { send } from "./links.ts";
import type { ModelInvocation, ModelSchedule, ModelState, ModelTime } from "./model-state.ts";
import type { MessageOf } from "./partition-state.ts";

const MISSED = new Set(["late", "backlog", "refused", "unreadable"]);

export function settingsOf({ code, operator }: ModelSchedule): StoredScheduleSettings {
  const settings: Record<string, unknown> = { ...code };
  overlay(settings, operator);
  return settings as StoredScheduleSettings;
}

/** Applies `set` to `settings`. An interval replaces a cron expression and its zone, and vice versa. */
export function overlay(settings: Record<string, unknown>, set: Partial<StoredScheduleSettings>): void {
  if (set.cron !== undefined) delete settings["every"];
  else if (set.every !== undefined) {
    delete settings["cron"];
    delete settings["zone"];
  }
  if (set.input !== undefined) delete settings["encodedInput"];
  Object.assign(settings, set);
}

export function timesInState({ times }: ModelSchedule, state: ModelTime["state"]): ModelTime[] {
  return times.filter((time) => time.state === state);
}

/** Returns the waiting occurrences in start order, with backfills last. */
export function queueOf(schedule: ModelSchedule): ModelTime[] {
  return timesInState(schedule, "waiting").toSorted(
    (a, b) => Number(a.kind === "backfill") - Number(b.kind === "backfill"),
  );
}

export function outcomeOf({ state, isSent }: ModelTime): "ran" | "waiting" | "skipped" | "missed" {
  if (state === "waiting" || isSent === true) return "waiting";
  if (["running", "succeeded", "failed", "cancelled"].includes(state)) return "ran";
  return MISSED.has(state) ? "missed" : "skipped";
}

export function dropWaiting(schedule: ModelSchedule, why: ModelTime["state"]): void {
  for (const time of timesInState(schedule, "waiting")) time.state = why;
}

/**
 * Sets the schedule's single timer. It is due immediately if a waiting occurrence can start or the next occurrence is
 * unknown. Otherwise it is due at the next occurrence.
 */
export function arm(state: ModelState, schedule: ModelSchedule): void {
  const { name, next, ended } = schedule;
  const isFree =
    timesInState(schedule, "waiting").length > 0 && timesInState(schedule, "running").length === 0;
  const due =
    isFree || (next === undefined && (ended === undefined || schedule.unsettled.length > 0))
      ? state.now
      : next?.at;
  const timer = [...state.timers.values()].find(({ kind, id }) => kind === "schedule" && id === name);
  if (timer?.due[0] === due) return;
  state.clearTimers((each) => each === timer);
  if (due !== undefined) state.setTimer({ kind: "schedule", id: name, completionId: 0, due: [due, due] });
}

/** Reports the completion of an invocation to its schedule, if it has one. Schedules belong to partition 0. */
export function endRun(state: ModelState, invocation: ModelInvocation): void {
  const { id, source, result } = invocation;
  if (source.kind !== "schedule") return;
  const report = { result: summarizeEnding(invocation), message: result?.kind === "failure" ? ANY_TEXT : "" };
  const message = { kind: "run-report", schedule: source.id, id, report } as const;
  if ((state.placement?.partition ?? 0) === 0) applyRunReport(state, message);
  else send(state, 0, message);
}

/** With `pauseOnFailure`, a failure pauses the schedule, but a cancellation or a kill does not. */
export function applyRunReport(
  state: ModelState,
  { schedule: name, id, report }: MessageOf<"run-report">,
): void {
  const schedule = state.schedules.get(name);
  const time = schedule?.times.find((each) => each.id === id && each.state === "running");
  if (schedule === undefined || time === undefined) return;
  time.isSent = false;
  if ("startedAs" in report) return;
  time.state = "why" in report ? report.why : report.result;
  if (
    time.state === "failed" &&
    settingsOf(schedule).pauseOnFailure === true &&
    schedule.pause === undefined
  ) {
    schedule.pause = { reason: undefined };
    dropWaiting(schedule, "paused");
  }
  arm(state, schedule);
}
