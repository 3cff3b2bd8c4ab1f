/** Moves the row of a declared schedule to another name, with its history, pause, overrides and pending occurrences. */
import { FORMER_NAMES_MAX, type activeSchedules } from "@holdfast/protocol";

import type { ScheduleRow } from "../schedule-rows.ts";
import type { ApplyContext } from "./fold.ts";
import { coveredPeriods } from "./schedule-coverage.ts";
import { deleteSchedule } from "./schedule-profile.ts";
import { setScheduleTimer } from "./schedules.ts";
import { clearTimer } from "./timers.ts";

/**
 * Renames the rows that the active schedules continue. A row remembers its former names, because the code that a rollback
 * restores does not know the newer name.
 */
export function renameSchedules(context: ApplyContext, active: ReturnType<typeof activeSchedules>): void {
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
    row.covered = [deleted, ...coveredPeriods(row, context.at)].sort((a, b) => a.from - b.from);
  schedules.insert(row);
  for (const entry of history) schedules.addEntry(row, { ...entry });
  setScheduleTimer(context, row);
}
