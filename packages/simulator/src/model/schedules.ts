/**
 * Models how records change schedules (docs/guides/schedules.md). Like the state machine, the model has no calendar logic and takes
 * all times from the records.
 */

import type { DueOccurrence, RecordBody, DueOccurrences } from "@holdfast/engine";
import type { OverlapPolicy, StoredScheduleSettings } from "@holdfast/protocol";

import { Refused, type ModelSchedule, type ModelState, type ModelTime } from "./model-state.ts";
import { startRun, stopRun } from "./schedule-runs.ts";
import { arm, dropWaiting, outcomeOf, overlay, queueOf, settingsOf, timesInState } from "./schedule-state.ts";
import { serviceOf } from "./services.ts";

type Change = Extract<RecordBody, { readonly kind: "change-schedule" }>;
type Unchanged = { readonly unchanged: true } | undefined;

const RUNS_MAX = 1_000;
const TIMING = ["cron", "every", "zone", "start", "end", "jitter"] as const;

export function changeSchedule(
  state: ModelState,
  { name, change }: Change,
): Unchanged | { readonly leftOut: number[] } {
  const schedule = state.schedules.get(name);
  if (change.op === "create") {
    if (name.includes("/")) throw new Refused("schedule-declared");
    if (schedule === undefined)
      return add(state, name, {
        operator: change.settings,
        pause: change.paused ? { reason: "" } : undefined,
      });
    if (!change.replace && !isSame(schedule.operator, change.settings)) throw new Refused("schedule-exists");
    if (change.replace) schedule.shelvedZone = undefined;
    const outcome = setByOperator(state, schedule, change.settings);
    if (!change.paused || schedule.pause !== undefined) return outcome;
    return changeSchedule(state, { kind: "change-schedule", name, change: { op: "pause", reason: "" } });
  }
  // The model keeps nothing of a deleted schedule.
  if (change.op === "purge") return undefined;
  if (schedule === undefined) throw new Refused("schedule-not-found");
  switch (change.op) {
    case "update": {
      const set: Record<string, unknown> = { ...schedule.operator };
      for (const option of change.unset) delete set[option];
      if (change.unset.includes("input")) delete set["encodedInput"];
      overlay(set, change.set);
      const zone = change.unset.includes("zone")
        ? undefined
        : (schedule.operator.zone ?? schedule.shelvedZone);
      const hasCron = settingsOf({ ...schedule, operator: set }).cron !== undefined;
      if (hasCron && zone !== undefined) set["zone"] ??= zone;
      schedule.shelvedZone = set["every"] === undefined ? undefined : zone;
      return setByOperator(state, schedule, set);
    }
    case "pause":
      if (schedule.pause?.reason === change.reason && timesInState(schedule, "waiting").length === 0)
        return { unchanged: true };
      schedule.pause = { reason: change.reason };
      dropWaiting(schedule, "paused");
      break;
    case "resume":
      if (schedule.pause === undefined && schedule.ended !== "unreadable") return { unchanged: true };
      if (schedule.pause !== undefined) schedule.resumedAt = state.now;
      schedule.pause = undefined;
      if (schedule.ended === "unreadable") restartTiming(state, schedule);
      return undefined;
    case "delete":
      if (schedule.code !== undefined && schedule.ended !== "undeclared")
        throw new Refused("schedule-declared");
      state.schedules.delete(name);
      state.clearTimers(({ kind, id }) => kind === "schedule" && id === name);
      return undefined;
    case "run":
    case "backfill": {
      const leftOut: number[] = [];
      const waiting = schedule.times.filter((time) => outcomeOf(time) === "waiting").map(({ due }) => due);
      for (const time of change.times) {
        if (change.once === true && (waiting.includes(time.due) || hasRun(schedule, time)))
          leftOut.push(time.due);
        else offer(state, schedule, time, change.overlap ?? settingsOf(schedule).overlap, change.op);
      }
      arm(state, schedule);
      return leftOut.length === 0 ? undefined : { leftOut };
    }
  }
  arm(state, schedule);
  return undefined;
}

function hasRun({ times }: ModelSchedule, { due, covers }: DueOccurrence): boolean {
  if (covers === undefined) return false;
  return times.some(
    (time) => time.due === due && time.calendar === covers.calendar && outcomeOf(time) === "ran",
  );
}

function add(state: ModelState, name: string, given: Partial<ModelSchedule>): undefined {
  const none = {
    code: undefined,
    pause: undefined,
    ended: undefined,
    next: undefined,
    shelvedZone: undefined,
  };
  const schedule = {
    name,
    ...none,
    unsettled: [],
    resumedAt: 0,
    operator: {},
    since: state.now,
    times: [],
    ...given,
  };
  state.schedules.set(name, schedule);
  arm(state, schedule);
}

function isSame(one: object, other: object): boolean {
  const textOf = (settings: object): string =>
    Object.entries(settings)
      .map((pair) => JSON.stringify(pair))
      .toSorted()
      .join();
  return textOf(one) === textOf(other);
}

function setByOperator(
  state: ModelState,
  schedule: ModelSchedule,
  operator: Partial<StoredScheduleSettings>,
): Unchanged {
  if (isSame(schedule.operator, operator)) return { unchanged: true };
  change(state, schedule, { operator });
  return undefined;
}

function change(state: ModelState, schedule: ModelSchedule, changed: Partial<ModelSchedule>): void {
  const before = settingsOf(schedule);
  const after = settingsOf(Object.assign(schedule, changed));
  const hasOtherTimes = TIMING.some(
    (option) => JSON.stringify(before[option]) !== JSON.stringify(after[option]),
  );
  if (hasOtherTimes && schedule.ended !== "undeclared") restartTiming(state, schedule);
}

/**
 * Ends the current timing. If any of its occurrences might already be due, the server must still report them, without
 * further jitter.
 */
function endTiming({ now }: ModelState, schedule: ModelSchedule): void {
  const { next, since, ended } = schedule;
  if (ended !== undefined || (next === undefined ? since === now : next.due > now)) return;
  schedule.unsettled.push(now);
  if (next !== undefined && next.at > now) schedule.next = { due: next.due, at: now };
}

/** Starts new timing settings. An occurrence that is already due is kept. */
function restartTiming(state: ModelState, schedule: ModelSchedule): void {
  endTiming(state, schedule);
  schedule.since = state.now;
  schedule.ended = undefined;
  if ((schedule.next?.due ?? 0) > state.now) schedule.next = undefined;
  arm(state, schedule);
}

/**
 * Updates the declared schedules after a deployment change. Creates or updates those that the newest code declares, and ends
 * the others.
 */
export function syncDeclaredSchedules(state: ModelState): void {
  const declared = new Map<string, StoredScheduleSettings>();
  for (const { manifest } of state.deployments.values())
    for (const { name: service } of manifest.services.filter(({ name }) => !state.retired.has(name)))
      for (const { name: handler, schedules = [] } of serviceOf(state, service)?.manifest.handlers ?? [])
        for (const { name, ...fields } of schedules)
          declared.set([service, handler, name ?? []].flat().join("/"), { ...fields, service, handler });
  for (const name of [...declared.keys()].toSorted()) {
    const [schedule, code] = [state.schedules.get(name), declared.get(name)];
    if (schedule === undefined) add(state, name, { code });
    else change(state, schedule, { code });
    if (schedule?.ended === "undeclared") restartTiming(state, schedule);
  }
  for (const name of [...state.schedules.keys()].toSorted()) {
    const schedule = state.schedules.get(name);
    if (schedule?.code === undefined || declared.has(name) || schedule.ended === "undeclared") continue;
    dropWaiting(schedule, "undeclared");
    endTiming(state, schedule);
    schedule.ended = "undeclared";
    if (schedule.unsettled.length === 0) schedule.next = undefined;
    arm(state, schedule);
  }
}

/** Applies a tick. It is ignored unless it refers to the schedule's current timer and that timer is due. */
export function tick(state: ModelState, given: DueOccurrences): void {
  const { timer: key, late, times, next, problem, afterOutage = false } = given;
  const [due, number] = key.split("-").map(Number);
  const timer = state.timers.get(number ?? 0);
  const schedule = timer?.kind === "schedule" ? state.schedules.get(timer.id) : undefined;
  if (schedule === undefined || timer === undefined || timer.due[0] !== due || due > state.now) return;
  state.clearTimers((each) => each === timer);
  const owed = schedule.next?.due ?? state.now;
  if (schedule.ended === undefined) {
    schedule.next = next;
    if (next === undefined) schedule.ended = problem === undefined ? "over" : "unreadable";
  } else schedule.next = undefined;
  schedule.unsettled = schedule.unsettled.filter(
    (end) => schedule.next !== undefined && schedule.next.due <= end,
  );
  admitWaiting(state, schedule);
  if (problem !== undefined) schedule.times.push({ due: owed, state: "unreadable" });
  const excuse = (due: number): ModelTime["state"] | undefined => {
    if (schedule.ended === "undeclared") return "undeclared";
    return schedule.pause !== undefined || due < schedule.resumedAt ? "paused" : undefined;
  };
  for (let count = late?.count ?? 0; count > 0; count--)
    schedule.times.push({ due: late?.first ?? 0, state: excuse(late?.last ?? 0) ?? "late" });
  if (afterOutage) for (const run of timesInState(schedule, "running")) run.kind ??= "delayed";
  for (const time of times) {
    const why = excuse(time.due);
    if (why !== undefined) schedule.times.push({ due: time.due, state: why });
    else offer(state, schedule, time, settingsOf(schedule).overlap, afterOutage ? "outage" : "timer");
  }
  arm(state, schedule);
}

type Origin = "timer" | "outage" | "run" | "backfill";

function offer(
  state: ModelState,
  schedule: ModelSchedule,
  { due, id, covers }: DueOccurrence,
  policy: OverlapPolicy | undefined,
  origin: Origin,
): void {
  const overlap = policy ?? "skip";
  const skips = overlap === "skip" || overlap === "queue-one";
  const rivals = (of: ModelTime["state"]): ModelTime[] =>
    timesInState(schedule, of).filter(({ kind }) => {
      if (origin === "run" || origin === "backfill") return true;
      return skips ? origin === "timer" && kind === undefined : kind !== "backfill";
    });
  if (overlap === "cancel" || overlap === "kill") {
    for (const time of rivals("waiting")) time.state = "replaced";
    for (const run of rivals("running")) stopRun(state, run.id ?? "", overlap);
  }
  const isRegularSkip = overlap === "skip" && origin === "timer";
  if (isRegularSkip && rivals("running").length > 0)
    for (const time of timesInState(schedule, "waiting")) if (time.kind === "delayed") time.state = "overlap";
  const isInTheWay =
    skips && rivals("waiting").length + (overlap === "skip" ? rivals("running").length : 0) > 0;
  const kind = kindOf(schedule, overlap, origin);
  const isFull = (): boolean =>
    timesInState(schedule, overlap === "allow" ? "running" : "waiting").filter(
      (other) => (other.kind === "backfill") === (kind === "backfill"),
    ).length >= RUNS_MAX;
  if (!isInTheWay && overlap !== "allow" && (origin === "timer" || origin === "outage") && isFull()) {
    const oldest = timesInState(schedule, "waiting").find((other) => other.kind === "catch-up");
    if (oldest !== undefined) oldest.state = "backlog";
  }
  const outcome = isInTheWay ? "overlap" : isFull() ? "backlog" : "waiting";
  const time: ModelTime = { due, id, kind, calendar: covers?.calendar, state: outcome };
  schedule.times.push(time);
  if (time.state === "waiting" && overlap === "allow") startRun(state, schedule, time);
  else if (time.state === "waiting") admitWaiting(state, schedule);
  // Only one regular occurrence waits for a delayed run. Later occurrences treat that run as an ordinary overlap.
  if (isRegularSkip)
    for (const run of timesInState(schedule, "running")) if (run.kind !== "backfill") run.kind = undefined;
}

function kindOf(schedule: ModelSchedule, overlap: OverlapPolicy, origin: Origin): ModelTime["kind"] {
  if (origin === "backfill") return origin;
  if (origin === "outage" && settingsOf(schedule).catchUp !== undefined) return "catch-up";
  if (origin === "run" || (overlap !== "skip" && overlap !== "queue-one")) return undefined;
  if (origin === "outage") return "delayed";
  const isHeldUp = schedule.times.some(({ state, kind }) =>
    overlap === "skip"
      ? (state === "running" || state === "waiting") && kind !== undefined
      : state === "running" && kind === "backfill",
  );
  return isHeldUp ? "delayed" : undefined;
}

/** Starts waiting occurrences as long as none is running. */
function admitWaiting(state: ModelState, schedule: ModelSchedule): void {
  for (const time of queueOf(schedule))
    if (time.state === "waiting" && timesInState(schedule, "running").length === 0)
      startRun(state, schedule, time);
}
