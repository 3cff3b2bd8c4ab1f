/** Applies what operators and programs do to a schedule. The server has checked the settings. */
import type { ScheduleSettings } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import type { ChangeScheduleRecord } from "../record.ts";
import type { Fold } from "../rules/fold.ts";
import {
  armSchedule,
  changeSettings,
  insertSchedule,
  pauseSchedule,
  planAnew,
  settingsOfSchedule,
  withoutReplaced,
} from "../rules/schedules.ts";
import { clearTimer } from "../rules/timers.ts";
import type { ScheduleChange, ScheduleRow } from "../schedule-rows.ts";
import { byCodeUnit } from "../tables/key-order.ts";
import { admitTime } from "./schedules-due.ts";

const OK: Outcome = { ok: true };
const UNCHANGED: Outcome = { ok: true, detail: { unchanged: true } };

export function changeSchedule(fold: Fold, { name, change }: ChangeScheduleRecord): Outcome {
  const { schedules } = fold.tables;
  const known = schedules.get(name);
  if (change.op === "create") return create(fold, name, change);
  if (known === undefined)
    return { ok: false, code: "schedule-not-found", message: `There is no schedule "${name}"` };
  const row = schedules.edit(name);
  switch (change.op) {
    case "update":
      return replaceSet(fold, row, updatedSet(row.set, change));
    case "pause":
      if (row.paused === change.reason && row.waiting.length === 0) return UNCHANGED;
      pauseSchedule(fold, row, change.reason);
      armSchedule(fold, row);
      return OK;
    case "resume":
      if (row.paused === undefined && row.ended?.why !== "unreadable") return UNCHANGED;
      delete row.paused;
      row.modifiedAt = fold.at;
      if (row.ended?.why === "unreadable") planAnew(fold, row);
      return OK;
    case "delete":
      if (row.declared !== undefined && row.ended?.why !== "undeclared") return refuseDeclared(name);
      if (row.timer !== "") clearTimer(fold, row.timer);
      schedules.delete(row);
      return OK;
    case "run":
    case "backfill": {
      const overlap = change.overlap ?? settingsOfSchedule(row).overlap ?? "skip";
      for (const time of change.times) admitTime(fold, row, time, overlap, { by: change.op });
      armSchedule(fold, row);
      return OK;
    }
  }
}

/** The same creation again is accepted, so a program may repeat it. */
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
  if (replace || isSame(known.set, settings)) return replaceSet(fold, schedules.edit(name), settings);
  return { ok: false, code: "schedule-exists", message: `There is a schedule "${name}" with other settings` };
}

function replaceSet(fold: Fold, row: ScheduleRow, set: Partial<ScheduleSettings>): Outcome {
  if (isSame(row.set, set)) return UNCHANGED;
  changeSettings(fold, row, { set });
  return OK;
}

/** What is set at run time after an update. `cron` and `every` replace each other. */
export function updatedSet(
  before: Partial<ScheduleSettings>,
  { set, unset }: Pick<ScheduleChange & { op: "update" }, "set" | "unset">,
): Partial<ScheduleSettings> {
  const kept = Object.entries(withoutReplaced(before, set)).filter(
    ([name]) => !unset.some((each) => each === name),
  );
  return { ...Object.fromEntries(kept), ...set };
}

function isSame(one: object, other: object): boolean {
  const textOf = (settings: object): string =>
    JSON.stringify(Object.entries(settings).sort(([a], [b]) => byCodeUnit(a, b)));
  return textOf(one) === textOf(other);
}

function refuseDeclared(name: string): Outcome {
  return { ok: false, code: "schedule-declared", message: `The schedule "${name}" is declared in code` };
}
