/** Runs the due times of schedules, or notes why they do not run. */
import {
  encodeMessage,
  MessageType,
  SCHEDULE_DUE_HEADER,
  SCHEDULE_HEADER,
  type Header,
  type Overlap,
  type ScheduleSettings,
} from "@holdfast/protocol";

import { SCHEDULE_RUNS_MAX } from "../limits.ts";
import type { Fold } from "../rules/fold.ts";
import { runOf } from "../rules/promises.ts";
import {
  armSchedule,
  countTimes,
  dropWaiting,
  giveUp,
  noteNotRun,
  settingsOfSchedule,
} from "../rules/schedules.ts";
import { isRefusal, resolveTarget, submit } from "../rules/submit.ts";
import { hasBegun } from "../rules/unclaimed-promises.ts";
import type { DueTime, ScheduleEntryRow, ScheduleRow, ScheduleRun, ScheduleTick } from "../schedule-rows.ts";
import { timerDue, type Tables } from "../tables/tables.ts";
import { cancelInvocation } from "./cancel.ts";
import { killInvocation } from "./kill.ts";

const utf8 = new TextEncoder();

export function fireSchedules(fold: Fold, ticks: readonly ScheduleTick[]): void {
  const { timers, schedules } = fold.tables;
  for (const tick of ticks) {
    const timer = timers.get(tick.timer);
    if (timer?.kind !== "schedule") continue;
    if (timerDue(tick.timer) > fold.at) {
      fold.effects.push({ kind: "set-timer", key: tick.timer, due: timerDue(tick.timer) });
      continue;
    }
    timers.delete(tick.timer);
    const row = schedules.edit(timer.id);
    row.timer = "";
    const owed = row.next?.due ?? fold.at;
    if (row.ended === undefined) plan(row, tick);
    startWaiting(fold, row);
    if (tick.problem !== undefined)
      noteNotRun(fold, row, { due: owed, why: "unreadable", detail: tick.problem });
    runTimes(fold, row, tick);
    armSchedule(fold, row);
  }
}

function plan(row: ScheduleRow, { next, problem }: ScheduleTick): void {
  if (next !== undefined) {
    row.next = next;
    return;
  }
  delete row.next;
  row.ended = problem === undefined ? { why: "over" } : { why: "unreadable", detail: problem };
}

function runTimes(fold: Fold, row: ScheduleRow, { late, times }: ScheduleTick): void {
  if (late !== undefined) {
    const { first, ...several } = late;
    const why = row.paused === undefined ? "late" : "paused";
    noteNotRun(fold, row, { due: first, why, ...(several.count > 1 ? { several } : {}) });
  }
  const { overlap = "skip" } = settingsOfSchedule(row);
  for (const time of times) {
    if (row.paused === undefined) admitTime(fold, row, time, overlap, {});
    else noteNotRun(fold, row, { due: time.due, why: "paused" });
  }
}

/** Starts a time, lets it wait or skips it, by the rule for overlaps. The caller sets the timer afterwards. */
export function admitTime(
  fold: Fold,
  row: ScheduleRow,
  { due, id }: DueTime,
  overlap: Overlap,
  asked: Pick<ScheduleEntryRow, "by">,
): void {
  const ahead = row.running[0] ?? row.waiting[0];
  const isSkipped = overlap === "skip" || (overlap === "queue-one" && row.waiting.length > 0);
  if (ahead !== undefined && isSkipped) {
    noteNotRun(fold, row, { due, ...asked, why: "overlap", detail: ahead.id });
    return;
  }
  if (overlap === "cancel" || overlap === "kill") {
    dropWaiting(fold, row, "replaced");
    const end = overlap === "cancel" ? cancelInvocation : killInvocation;
    for (const run of row.running.slice()) end(fold, run.id);
  }
  if ((overlap === "allow" ? row.running : row.waiting).length >= SCHEDULE_RUNS_MAX) {
    noteNotRun(fold, row, { due, ...asked, why: "backlog" });
    return;
  }
  const entry = fold.tables.schedules.addEntry(row, { due, at: fold.at, outcome: "waiting", ...asked });
  if (overlap === "allow") start(fold, row, { id, due, entry });
  else {
    row.waiting.push({ id, due, entry });
    startWaiting(fold, row);
  }
}

function startWaiting(fold: Fold, row: ScheduleRow): void {
  while (row.running.length === 0) {
    const run = row.waiting.shift();
    if (run === undefined) return;
    start(fold, row, run);
  }
}

function start(fold: Fold, row: ScheduleRow, run: ScheduleRun): void {
  const { tables } = fold;
  const settings = settingsOfSchedule(row);
  const key = keyOfRun(tables, row.name, settings, run.due);
  const target = resolveTarget(fold, settings.service, settings.handler, key, settings);
  if (isRefusal(target)) return giveUp(fold, row, run.entry, "refused", target.message);
  const earlier = target.kind === "run" ? runOf(tables, target) : undefined;
  if (earlier !== undefined && (earlier.status !== "completed" || hasBegun(tables, earlier)))
    return giveUp(fold, row, run.entry, "exists", earlier.id);
  const headers: Header[] = [
    [SCHEDULE_HEADER, row.name],
    [SCHEDULE_DUE_HEADER, new Date(run.due).toISOString()],
  ];
  const value = utf8.encode(settings.input === undefined ? "" : JSON.stringify(settings.input));
  // Listed first, because an invocation can end in the record that creates it.
  row.running.push(run);
  const submitted = submit(fold, {
    id: run.id,
    target,
    input: encodeMessage({ type: MessageType.Input, headers, value }),
    inputHash: 0,
    idempotencyKey: undefined,
    startAt: 0,
    source: { kind: "schedule", id: row.name },
  });
  if (submitted.kind !== "created") {
    row.running = row.running.filter((each) => each !== run);
    if (submitted.kind === "refused")
      return giveUp(fold, row, run.entry, "refused", submitted.refusal.message);
    return giveUp(fold, row, run.entry, "exists", submitted.row.id);
  }
  countTimes(fold, row, "ran");
  const entry = tables.schedules.editEntry(row, run.entry);
  if (entry !== undefined) Object.assign(entry, { at: fold.at, outcome: "ran", id: run.id });
}

/** A workflow runs once for each key, so each time gets a key of its own. */
export function keyOfRun(
  tables: Tables,
  name: string,
  { service, handler, key }: ScheduleSettings,
  due: number,
): string {
  if (tables.service(service)?.handlers.get(handler)?.kind !== "run") return key ?? "";
  return `${key ?? name}@${new Date(due).toISOString().replace(".000Z", "Z")}`;
}
