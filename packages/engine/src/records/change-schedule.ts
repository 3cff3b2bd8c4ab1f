/** Applies schedule changes requested by operators and programs. The server has already validated the settings. */
import type { StoredScheduleSettings } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { ChangeScheduleRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord, NO_OP_RESULT } from "../rules/core/rejections.ts";
import { hasOccurrenceRun, unstartedOccurrences } from "../rules/schedules/occurrence-run-periods.ts";
import { deleteSchedule } from "../rules/schedules/schedule-backfill-signature.ts";
import {
  setScheduleTimer,
  changeScheduleSettings,
  insertSchedule,
  pauseSchedule,
  replanSchedule,
  scheduleSettings,
  withoutReplacedFields,
} from "../rules/schedules/schedules.ts";
import type { ScheduleChange, ScheduleRow } from "../schedule-rows.ts";
import { compareCodeUnits } from "../tables/key-order.ts";
import { admitManualScheduleRun } from "./schedules-due.ts";

const OK: ApplyOutcome = { ok: true };

export function applyChangeSchedule(
  context: ApplyContext,
  { name, change }: ChangeScheduleRecord,
): ApplyOutcome {
  const { schedules } = context.tables;
  const known = schedules.get(name);
  if (change.op === "create") return create(context, name, change);
  if (change.op === "purge") {
    schedules.purgeDeleted(name, change.profiles);
    return OK;
  }
  if (known === undefined) return rejectRecord("schedule-not-found", `Schedule "${name}" does not exist`);
  const row = schedules.edit(name);
  switch (change.op) {
    case "update":
      return update(context, row, change);
    case "pause":
      if (row.paused === change.reason && row.waiting.length === 0) return NO_OP_RESULT;
      pauseSchedule(context, row, change.reason);
      setScheduleTimer(context, row);
      return OK;
    case "resume":
      if (row.paused === undefined && row.ended?.why !== "unreadable") return NO_OP_RESULT;
      if (row.paused !== undefined && context.tables.hasBehavior("skipOccurrencesDuringPause"))
        row.resumedAt = context.at;
      delete row.paused;
      row.modifiedAt = context.at;
      if (row.ended?.why === "unreadable") replanSchedule(context, row);
      return OK;
    case "delete":
      return remove(context, row);
    case "run":
    case "backfill":
      return request(context, row, change);
  }
}

/** Creates a schedule. Repeating an identical request succeeds, so a program can safely retry it. */
function create(
  context: ApplyContext,
  name: string,
  { settings, replace, paused }: ScheduleChange & { op: "create" },
): ApplyOutcome {
  const { schedules } = context.tables;
  const known = schedules.get(name);
  if (name.includes("/")) return rejectDeclared(name);
  if (known === undefined) {
    insertSchedule(context, name, { set: settings, ...(paused ? { paused: "" } : {}) });
    return OK;
  }
  if (!replace && !isSame(known.set, settings))
    return rejectRecord("schedule-exists", `Schedule "${name}" already exists with different settings`);
  const row = schedules.edit(name);
  if (replace) delete row.formerZone;
  const outcome = replaceSet(context, row, settings);
  if (!paused || row.paused !== undefined || !context.tables.hasBehavior("createPausesExistingSchedule"))
    return outcome;
  pauseSchedule(context, row, "");
  setScheduleTimer(context, row);
  return OK;
}

function update(
  context: ApplyContext,
  row: ScheduleRow,
  change: ScheduleChange & { op: "update" },
): ApplyOutcome {
  const zone = row.set.zone ?? row.formerZone;
  const outcome = replaceSet(context, row, updatedScheduleOverrides(row, change));
  if (!context.tables.hasBehavior("restoreScheduleZone")) return outcome;
  if (zone !== undefined && row.set.every !== undefined && !change.unset.includes("zone"))
    row.formerZone = zone;
  else delete row.formerZone;
  return outcome;
}

function remove(context: ApplyContext, row: ScheduleRow): ApplyOutcome {
  if (row.declared !== undefined && row.ended?.why !== "undeclared") return rejectDeclared(row.name);
  deleteSchedule(context, row);
  return OK;
}

function request(
  context: ApplyContext,
  row: ScheduleRow,
  change: ScheduleChange & { op: "run" | "backfill" },
): ApplyOutcome {
  const overlap = change.overlap ?? scheduleSettings(row).overlap ?? "skip";
  const waiting = new Set(unstartedOccurrences(row).map(({ due }) => due));
  const leftOut: number[] = [];
  for (const time of change.times) {
    if (change.once === true && (waiting.has(time.due) || hasOccurrenceRun(row, time)))
      leftOut.push(time.due);
    else admitManualScheduleRun(context, row, time, overlap, change.op);
  }
  setScheduleTimer(context, row);
  return leftOut.length === 0 ? OK : { ok: true, detail: { leftOut } };
}

function replaceSet(
  context: ApplyContext,
  row: ScheduleRow,
  set: Partial<StoredScheduleSettings>,
): ApplyOutcome {
  if (isSame(row.set, set)) return NO_OP_RESULT;
  changeScheduleSettings(context, row, { set });
  return OK;
}

/** Returns the runtime settings after an update. Setting `cron` removes `every`, and vice versa. */
export function updatedScheduleOverrides(
  { declared, set: before, formerZone }: Pick<ScheduleRow, "declared" | "set" | "formerZone">,
  { set, unset }: Pick<ScheduleChange & { op: "update" }, "set" | "unset">,
): Partial<StoredScheduleSettings> {
  const kept = Object.entries(withoutReplacedFields(before, set)).filter(
    ([name]) => !unset.some((each) => each === (name === "encodedInput" ? "input" : name)),
  );
  const updated = { ...Object.fromEntries(kept), ...set };
  const hasCron =
    scheduleSettings({ ...(declared === undefined ? {} : { declared }), set: updated }).cron !== undefined;
  return formerZone !== undefined && hasCron && !unset.includes("zone")
    ? { zone: formerZone, ...updated }
    : updated;
}

function isSame(one: object, other: object): boolean {
  const textOf = (settings: object): string =>
    JSON.stringify(Object.entries(settings).sort(([a], [b]) => compareCodeUnits(a, b)));
  return textOf(one) === textOf(other);
}

function rejectDeclared(name: string): ApplyOutcome {
  return rejectRecord("schedule-declared", `The schedule "${name}" is declared in code`);
}
