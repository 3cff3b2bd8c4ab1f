/** Applies schedule changes requested by operators and programs. The server has already validated the settings. */
import type { ScheduleSettings } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import type { ChangeScheduleRecord } from "../record.ts";
import type { Fold } from "../rules/fold.ts";
import { isCovered, unstartedRuns } from "../rules/schedule-coverage.ts";
import { deleteSchedule } from "../rules/schedule-profile.ts";
import {
  armSchedule,
  changeSettings,
  insertSchedule,
  pauseSchedule,
  planAnew,
  settingsOfSchedule,
  withoutReplaced,
} from "../rules/schedules.ts";
import type { ScheduleChange, ScheduleRow } from "../schedule-rows.ts";
import { byCodeUnit } from "../tables/key-order.ts";
import { admitRequested } from "./schedules-due.ts";

const OK: Outcome = { ok: true };
const UNCHANGED: Outcome = { ok: true, detail: { unchanged: true } };

export function changeSchedule(fold: Fold, { name, change }: ChangeScheduleRecord): Outcome {
  const { schedules } = fold.tables;
  const known = schedules.get(name);
  if (change.op === "create") return create(fold, name, change);
  if (known === undefined)
    return { ok: false, code: "schedule-not-found", message: `Schedule "${name}" does not exist` };
  const row = schedules.edit(name);
  switch (change.op) {
    case "update":
      return update(fold, row, change);
    case "pause":
      if (row.paused === change.reason && row.waiting.length === 0) return UNCHANGED;
      pauseSchedule(fold, row, change.reason);
      armSchedule(fold, row);
      return OK;
    case "resume":
      if (row.paused === undefined && row.ended?.why !== "unreadable") return UNCHANGED;
      if (row.paused !== undefined && fold.tables.hasBehavior("skipOccurrencesDuringPause"))
        row.resumedAt = fold.at;
      delete row.paused;
      row.modifiedAt = fold.at;
      if (row.ended?.why === "unreadable") planAnew(fold, row);
      return OK;
    case "delete":
      return remove(fold, row);
    case "run":
    case "backfill":
      return request(fold, row, change);
  }
}

/** Creates a schedule. Repeating an identical request succeeds, so a program can safely retry it. */
function create(
  fold: Fold,
  name: string,
  { settings, replace, paused }: ScheduleChange & { op: "create" },
): Outcome {
  const { schedules } = fold.tables;
  const known = schedules.get(name);
  if (name.includes("/")) return refuseDeclared(name);
  if (known === undefined) {
    insertSchedule(fold, name, { set: settings, ...(paused ? { paused: "" } : {}) });
    return OK;
  }
  if (!replace && !isSame(known.set, settings))
    return {
      ok: false,
      code: "schedule-exists",
      message: `Schedule "${name}" already exists with different settings`,
    };
  const row = schedules.edit(name);
  if (replace) delete row.formerZone;
  const outcome = replaceSet(fold, row, settings);
  if (!paused || row.paused !== undefined || !fold.tables.hasBehavior("createPausesExistingSchedule"))
    return outcome;
  pauseSchedule(fold, row, "");
  armSchedule(fold, row);
  return OK;
}

function update(fold: Fold, row: ScheduleRow, change: ScheduleChange & { op: "update" }): Outcome {
  const zone = row.set.zone ?? row.formerZone;
  const outcome = replaceSet(fold, row, updatedSet(row, change));
  if (!fold.tables.hasBehavior("restoreScheduleZone")) return outcome;
  if (zone !== undefined && row.set.every !== undefined && !change.unset.includes("zone"))
    row.formerZone = zone;
  else delete row.formerZone;
  return outcome;
}

function remove(fold: Fold, row: ScheduleRow): Outcome {
  if (row.declared !== undefined && row.ended?.why !== "undeclared") return refuseDeclared(row.name);
  deleteSchedule(fold, row);
  return OK;
}

function request(fold: Fold, row: ScheduleRow, change: ScheduleChange & { op: "run" | "backfill" }): Outcome {
  const overlap = change.overlap ?? settingsOfSchedule(row).overlap ?? "skip";
  const waiting = new Set(unstartedRuns(row).map(({ due }) => due));
  const leftOut: number[] = [];
  for (const time of change.times) {
    if (change.once === true && (waiting.has(time.due) || isCovered(row, time))) leftOut.push(time.due);
    else admitRequested(fold, row, time, overlap, change.op);
  }
  armSchedule(fold, row);
  return leftOut.length === 0 ? OK : { ok: true, detail: { leftOut } };
}

function replaceSet(fold: Fold, row: ScheduleRow, set: Partial<ScheduleSettings>): Outcome {
  if (isSame(row.set, set)) return UNCHANGED;
  changeSettings(fold, row, { set });
  return OK;
}

/** Returns the runtime settings after an update. Setting `cron` removes `every`, and vice versa. */
export function updatedSet(
  { declared, set: before, formerZone }: Pick<ScheduleRow, "declared" | "set" | "formerZone">,
  { set, unset }: Pick<ScheduleChange & { op: "update" }, "set" | "unset">,
): Partial<ScheduleSettings> {
  const kept = Object.entries(withoutReplaced(before, set)).filter(
    ([name]) => !unset.some((each) => each === name),
  );
  const updated = { ...Object.fromEntries(kept), ...set };
  const hasCron =
    settingsOfSchedule({ ...(declared === undefined ? {} : { declared }), set: updated }).cron !== undefined;
  return formerZone !== undefined && hasCron && !unset.includes("zone")
    ? { zone: formerZone, ...updated }
    : updated;
}

function isSame(one: object, other: object): boolean {
  const textOf = (settings: object): string =>
    JSON.stringify(Object.entries(settings).sort(([a], [b]) => byCodeUnit(a, b)));
  return textOf(one) === textOf(other);
}

function refuseDeclared(name: string): Outcome {
  return { ok: false, code: "schedule-declared", message: `The schedule "${name}" is declared in code` };
}
