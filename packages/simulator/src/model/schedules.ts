/** What records do to schedules (docs/schedules.md). The times are those in the records: the model has no calendar either. */

import type { DueTime, RecordBody, ScheduleTick } from "@holdfast/engine";
import {
  encodeValue,
  flowOf,
  MessageType,
  type Header,
  type Overlap,
  type ScheduleSettings,
} from "@holdfast/protocol";

import { entryOf } from "./journal.ts";
import { cancel, kill } from "./lifecycle.ts";
import { Refused, type ModelSchedule, type ModelState, type ModelTime } from "./model-state.ts";
import { arm, dropWaiting, overlay, settingsOf, timesThat } from "./schedule-state.ts";
import { handlerOf, schemaStamp, serviceOf } from "./services.ts";
import { existing, requirePlace, resolve, submit } from "./submit.ts";

type Change = Extract<RecordBody, { readonly kind: "change-schedule" }>;
type Unchanged = { readonly unchanged: true } | undefined;

const RUNS_MAX = 1_000;
const TIMING = ["cron", "every", "zone", "start", "end", "jitter"] as const;

export function changeSchedule(state: ModelState, { name, change }: Change): Unchanged {
  const schedule = state.schedules.get(name);
  if (change.op === "create") {
    if (name.includes("/")) throw new Refused("schedule-declared");
    if (schedule === undefined)
      return add(state, name, {
        operator: change.settings,
        pause: change.paused ? { reason: "" } : undefined,
      });
    if (!change.replace && !isSame(schedule.operator, change.settings)) throw new Refused("schedule-exists");
    return setByOperator(state, schedule, change.settings);
  }
  if (schedule === undefined) throw new Refused("schedule-not-found");
  switch (change.op) {
    case "update": {
      const set: Record<string, unknown> = { ...schedule.operator };
      for (const option of change.unset) delete set[option];
      overlay(set, change.set);
      return setByOperator(state, schedule, set);
    }
    case "pause":
      if (schedule.pause?.reason === change.reason && timesThat(schedule, "waiting").length === 0)
        return { unchanged: true };
      schedule.pause = { reason: change.reason };
      dropWaiting(schedule, "paused");
      break;
    case "resume":
      if (schedule.pause === undefined && schedule.ended !== "unreadable") return { unchanged: true };
      schedule.pause = undefined;
      if (schedule.ended === "unreadable") beginAnew(state, schedule);
      return undefined;
    case "delete":
      if (schedule.code !== undefined && schedule.ended !== "undeclared")
        throw new Refused("schedule-declared");
      state.schedules.delete(name);
      state.clearTimers(({ kind, id }) => kind === "schedule" && id === name);
      return undefined;
    case "run":
    case "backfill":
      for (const time of change.times)
        offer(state, schedule, time, change.overlap ?? settingsOf(schedule).overlap);
  }
  arm(state, schedule);
  return undefined;
}

function add(state: ModelState, name: string, given: Partial<ModelSchedule>): undefined {
  const none = { code: undefined, pause: undefined, ended: undefined, next: undefined };
  const schedule = { name, ...none, operator: {}, since: state.now, times: [], ...given };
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
  operator: Partial<ScheduleSettings>,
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
  if (hasOtherTimes && schedule.ended !== "undeclared") beginAnew(state, schedule);
}

/** A time that is due already stays. */
function beginAnew(state: ModelState, schedule: ModelSchedule): void {
  schedule.since = state.now;
  schedule.ended = undefined;
  if ((schedule.next?.due ?? 0) > state.now) schedule.next = undefined;
  arm(state, schedule);
}

/** After a change of deployments: the schedules of the newest code exist, and other declared ones have ended. */
export function followCode(state: ModelState): void {
  const declared = new Map<string, ScheduleSettings>();
  for (const { manifest } of state.deployments.values())
    for (const { name: service } of manifest.services)
      for (const { name: handler, schedules = [] } of serviceOf(state, service)?.manifest.handlers ?? [])
        for (const { name, ...fields } of schedules)
          declared.set([service, handler, name ?? []].flat().join("/"), { ...fields, service, handler });
  for (const name of [...declared.keys()].toSorted()) {
    const [schedule, code] = [state.schedules.get(name), declared.get(name)];
    if (schedule === undefined) add(state, name, { code });
    else change(state, schedule, { code });
    if (schedule?.ended === "undeclared") beginAnew(state, schedule);
  }
  for (const name of [...state.schedules.keys()].toSorted()) {
    const schedule = state.schedules.get(name);
    if (schedule?.code === undefined || declared.has(name) || schedule.ended === "undeclared") continue;
    dropWaiting(schedule, "undeclared");
    if (schedule.next !== undefined && schedule.next.due <= state.now)
      schedule.times.push({ due: schedule.next.due, state: "undeclared" });
    schedule.ended = "undeclared";
    schedule.next = undefined;
    arm(state, schedule);
  }
}

/** A tick counts only with the schedule's present timer, and not before its time. */
export function tick(state: ModelState, { timer: key, late, times, next, problem }: ScheduleTick): void {
  const [due, number] = key.split("-").map(Number);
  const timer = state.timers.get(number ?? 0);
  const schedule = timer?.kind === "schedule" ? state.schedules.get(timer.id) : undefined;
  if (schedule === undefined || timer === undefined || timer.due[0] !== due || due > state.now) return;
  state.clearTimers((each) => each === timer);
  const owed = schedule.next?.due ?? state.now;
  if (schedule.ended === undefined) {
    schedule.next = next;
    if (next === undefined) schedule.ended = problem === undefined ? "over" : "unreadable";
  }
  letIn(state, schedule);
  if (problem !== undefined) schedule.times.push({ due: owed, state: "unreadable" });
  for (let count = late?.count ?? 0; count > 0; count--)
    schedule.times.push({ due: late?.first ?? 0, state: schedule.pause === undefined ? "late" : "paused" });
  for (const time of times) {
    if (schedule.pause === undefined) offer(state, schedule, time, settingsOf(schedule).overlap);
    else schedule.times.push({ due: time.due, state: "paused" });
  }
  arm(state, schedule);
}

function offer(
  state: ModelState,
  schedule: ModelSchedule,
  { due, id }: DueTime,
  overlap: Overlap = "skip",
): void {
  const count = (of: ModelTime["state"]): number => timesThat(schedule, of).length;
  if (overlap === "cancel" || overlap === "kill") {
    dropWaiting(schedule, "replaced");
    for (const run of timesThat(schedule, "running")) {
      const invocation = state.invocations.get(run.id ?? "");
      if (invocation !== undefined) (overlap === "kill" ? kill : cancel)(state, invocation);
    }
  }
  const isInTheWay =
    overlap === "skip"
      ? count("running") + count("waiting") > 0
      : overlap === "queue-one" && count("waiting") > 0;
  const isFull = count(overlap === "allow" ? "running" : "waiting") >= RUNS_MAX;
  const time: ModelTime = { due, id, state: isInTheWay ? "overlap" : isFull ? "backlog" : "waiting" };
  schedule.times.push(time);
  if (time.state !== "waiting") return;
  if (overlap === "allow") begin(state, schedule, time);
  else letIn(state, schedule);
}

/** Times stop waiting in their order, while nothing runs. */
function letIn(state: ModelState, schedule: ModelSchedule): void {
  for (const time of schedule.times)
    if (time.state === "waiting" && timesThat(schedule, "running").length === 0) begin(state, schedule, time);
}

function begin(state: ModelState, schedule: ModelSchedule, time: ModelTime): void {
  const settings = settingsOf(schedule);
  const { service, handler, input } = settings;
  const iso = new Date(time.due).toISOString();
  const isRun = handlerOf(serviceOf(state, service)?.manifest, handler)?.kind === "run";
  const key = isRun
    ? `${settings.key ?? schedule.name}@${iso.replace(/\.000Z$/, "Z")}`
    : (settings.key ?? "");
  const id = time.id ?? "";
  try {
    const address = { service, handler, key };
    const target = {
      ...address,
      kind: resolve(state, { ...address, ...flowOf(settings) }),
      ...flowOf(settings),
    };
    time.state = existing(state, id, target) === undefined ? "running" : "exists";
    if (time.state === "exists") return;
    requirePlace(state, target);
    const headers: Header[] = [
      ["x-holdfast-schedule", schedule.name],
      ["x-holdfast-due", iso],
    ];
    const first = entryOf({ type: MessageType.Input, headers, value: encodeValue(input) }, 0, {
      cause: schemaStamp(state, target),
    });
    const source = { kind: "schedule", id: schedule.name } as const;
    submit(state, {
      id,
      target,
      idempotencyKey: undefined,
      inputHash: 0,
      startAt: 0,
      source,
      journal: [first],
    });
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    time.state = "refused";
  }
}
