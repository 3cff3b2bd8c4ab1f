/**
 * Keeps declared schedules in sync with the code that serves new calls. The schedules are updated in the same record that
 * changes the code.
 */
import { activeSchedules } from "@holdfast/protocol";

import type { ScheduleRow } from "../schedule-rows.ts";
import type { Fold } from "./fold.ts";
import { renameSchedules } from "./renamed-schedules.ts";
import { beginAbsence, endAbsence } from "./schedule-profile.ts";
import {
  armSchedule,
  changeSettings,
  dropWaiting,
  insertSchedule,
  noteNotRun,
  planAnew,
  retireTiming,
  settingsOfSchedule,
} from "./schedules.ts";

/**
 * Creates, updates and ends the declared schedules. A schedule that is no longer declared keeps its row, so that a rollback
 * restores its history, pause state and overrides.
 */
export function followDeclaredSchedules(fold: Fold): void {
  const { schedules } = fold.tables;
  // Servers before the fifth edition stored the manifests of newer SDKs but ignored their schedules, so a replay must ignore
  // them too.
  if (!fold.tables.hasBehavior("declaredSchedules") || !fold.tables.partitions.isCoordinator) return;
  const active = activeSchedules(Array.from(fold.tables.services.values(), ({ manifest }) => manifest));
  const wanted = new Set(active.map(({ name }) => name));
  renameSchedules(fold, active);
  for (const { name, settings: declared } of active) {
    const known = schedules.get(name);
    if (known === undefined) insertSchedule(fold, name, { declared, set: {} });
    else if (
      known.ended?.why === "undeclared" ||
      JSON.stringify(known.declared) !== JSON.stringify(declared)
    ) {
      const row = schedules.edit(name);
      if (fold.tables.hasBehavior("schedulePeriods") && row.ended?.why === "undeclared")
        endAbsence(row, fold.at);
      changeSettings(fold, row, { declared });
      if (row.ended?.why === "undeclared") planAnew(fold, row);
    }
  }
  const dropped = [...schedules.declared()].filter(
    ({ name, ended }) => !wanted.has(name) && ended?.why !== "undeclared",
  );
  for (const { name } of dropped) undeclare(fold, schedules.edit(name));
}

function undeclare(fold: Fold, row: ScheduleRow): void {
  if (fold.tables.hasBehavior("schedulePeriods")) beginAbsence(row, fold.at);
  retireTiming(fold, row, settingsOfSchedule(row));
  row.ended = { why: "undeclared" };
  row.modifiedAt = fold.at;
  dropWaiting(fold, row, "undeclared");
  // If an earlier timing still has occurrences without an outcome, the next tick handles them.
  if (row.earlier === undefined) {
    if (row.next !== undefined && row.next.due <= fold.at)
      noteNotRun(fold, row, { due: row.next.due, why: "undeclared" });
    delete row.next;
  }
  armSchedule(fold, row);
}
