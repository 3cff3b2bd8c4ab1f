/**
 * Keeps declared schedules in sync with the code that serves new calls. The schedules are updated in the same record that
 * changes the code.
 */
import { activeSchedules, FORMER_NAMES_MAX } from "@holdfast/protocol";

import type { ScheduleRow } from "../../schedule-rows.ts";
import { activeManifests } from "../../tables/service-routing.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { clearTimer } from "../core/timers.ts";
import { coveredSchedulePeriods } from "./occurrence-run-periods.ts";
import { beginScheduleAbsence, deleteSchedule, endScheduleAbsence } from "./schedule-backfill-signature.ts";
import {
  changeScheduleSettings,
  dropWaitingScheduleRuns,
  insertSchedule,
  recordOccurrencesNotRun,
  replanSchedule,
  archiveScheduleTiming,
  scheduleSettings,
  setScheduleTimer,
} from "./schedules.ts";

/**
 * Creates, updates and ends the declared schedules. A schedule that is no longer declared keeps its row, so that a rollback
 * restores its history, pause state and overrides.
 */
export function syncDeclaredSchedules(context: ApplyContext): void {
  const { schedules } = context.tables;
  // Servers before the fifth edition stored the manifests of newer SDKs but ignored their schedules, so a replay must ignore
  // them too.
  if (!context.tables.hasBehavior("declaredSchedules") || !context.tables.partitions.isCoordinator) return;
  const active = activeSchedules(activeManifests(context.tables.services));
  const desired = new Set(active.map(({ name }) => name));
  renameSchedules(context, active);
  const storesEncodedInputs = context.tables.hasBehavior("encodedScheduleInputs");
  for (const { name, settings, encodedInput } of active) {
    const declared =
      storesEncodedInputs && encodedInput !== undefined ? { ...settings, encodedInput } : settings;
    const known = schedules.get(name);
    if (known === undefined) insertSchedule(context, name, { declared, set: {} });
    else if (
      known.ended?.why === "undeclared" ||
      JSON.stringify(known.declared) !== JSON.stringify(declared)
    ) {
      const row = schedules.edit(name);
      if (context.tables.hasBehavior("schedulePeriods") && row.ended?.why === "undeclared")
        endScheduleAbsence(row, context.at);
      changeScheduleSettings(context, row, { declared });
      if (row.ended?.why === "undeclared") replanSchedule(context, row);
    }
  }
  const dropped = [...schedules.declared()].filter(
    ({ name, ended }) => !desired.has(name) && ended?.why !== "undeclared",
  );
  for (const { name } of dropped) undeclare(context, schedules.edit(name));
}

function undeclare(context: ApplyContext, row: ScheduleRow): void {
  if (context.tables.hasBehavior("schedulePeriods")) beginScheduleAbsence(row, context.at);
  archiveScheduleTiming(context, row, scheduleSettings(row));
  row.ended = { why: "undeclared" };
  row.modifiedAt = context.at;
  dropWaitingScheduleRuns(context, row, "undeclared");
  // If an earlier timing still has occurrences without an outcome, the next tick handles them.
  if (row.earlier === undefined) {
    if (row.next !== undefined && row.next.due <= context.at)
      recordOccurrencesNotRun(context, row, { due: row.next.due, why: "undeclared" });
    delete row.next;
  }
  setScheduleTimer(context, row);
}

// Moves the row of a declared schedule to another name, with its history, pause, overrides and pending occurrences.

/**
 * Renames the rows that the active schedules continue. A row remembers its former names, because the code that a rollback
 * restores does not know the newer name.
 */
function renameSchedules(context: ApplyContext, active: ReturnType<typeof activeSchedules>): void {
  const { schedules } = context.tables;
  const names = new Set(active.map(({ name }) => name));
  const isUndeclared = (row: Readonly<ScheduleRow>): boolean => row.ended?.why === "undeclared";
  const candidates = [...schedules.declared()]
    .filter(({ name }) => !names.has(name))
    .sort((a, b) => Number(isUndeclared(a)) - Number(isUndeclared(b)));
  for (const { name, formerNames } of active) {
    const known = schedules.get(name);
    if (known !== undefined && !isUndeclared(known)) continue;
    const former = candidates.find(
      (row) => formerNames.includes(row.name) || row.formerNames?.includes(name) === true,
    );
    if (former === undefined || (known !== undefined && isUndeclared(former))) continue;
    candidates.splice(candidates.indexOf(former), 1);
    if (known !== undefined) deleteSchedule(context, known);
    rename(context, schedules.edit(former.name), name);
  }
}

function rename(context: ApplyContext, former: ScheduleRow, name: string): void {
  const { schedules } = context.tables;
  const history = schedules.history(former).toReversed();
  if (former.timer !== "") clearTimer(context, former.timer);
  schedules.delete(former);
  const formerNames = [...(former.formerNames ?? []).filter((each) => each !== name), former.name];
  // A checkpoint in progress may still encode the former row, so the rows share no mutable data.
  const row: ScheduleRow = {
    ...former,
    name,
    formerNames: formerNames.slice(-FORMER_NAMES_MAX),
    timer: "",
    running: former.running.map((run) => ({ ...run })),
    waiting: former.waiting.map((run) => ({ ...run })),
    counts: { ...former.counts },
    entries: former.entries - history.length,
  };
  const deleted = schedules.takeDeleted(name);
  if (deleted !== undefined)
    row.covered = [deleted, ...coveredSchedulePeriods(row, context.at)].sort((a, b) => a.from - b.from);
  schedules.insert(row);
  for (const entry of history) schedules.addEntry(row, { ...entry });
  setScheduleTimer(context, row);
}
