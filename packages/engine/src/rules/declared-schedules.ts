/**
 * Keeps declared schedules in sync with the code that serves new calls. The schedules are updated in the same record that
 * changes the code.
 */
import { activeSchedules } from "@holdfast/protocol";

import type { ScheduleRow } from "../schedule-rows.ts";
import type { ApplyContext } from "./fold.ts";
import { renameSchedules } from "./renamed-schedules.ts";
import { beginUndeclaredPeriod, endUndeclaredPeriod } from "./schedule-profile.ts";
import {
  setScheduleTimer,
  changeScheduleSettings,
  dropWaitingRuns,
  insertSchedule,
  recordNotRun,
  replanSchedule,
  retireTiming,
  scheduleSettings,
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
  const active = activeSchedules(Array.from(context.tables.services.values(), ({ manifest }) => manifest));
  const desired = new Set(active.map(({ name }) => name));
  renameSchedules(context, active);
  for (const { name, settings: declared } of active) {
    const known = schedules.get(name);
    if (known === undefined) insertSchedule(context, name, { declared, set: {} });
    else if (
      known.ended?.why === "undeclared" ||
      JSON.stringify(known.declared) !== JSON.stringify(declared)
    ) {
      const row = schedules.edit(name);
      if (context.tables.hasBehavior("schedulePeriods") && row.ended?.why === "undeclared")
        endUndeclaredPeriod(row, context.at);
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
  if (context.tables.hasBehavior("schedulePeriods")) beginUndeclaredPeriod(row, context.at);
  retireTiming(context, row, scheduleSettings(row));
  row.ended = { why: "undeclared" };
  row.modifiedAt = context.at;
  dropWaitingRuns(context, row, "undeclared");
  // If an earlier timing still has occurrences without an outcome, the next tick handles them.
  if (row.earlier === undefined) {
    if (row.next !== undefined && row.next.due <= context.at)
      recordNotRun(context, row, { due: row.next.due, why: "undeclared" });
    delete row.next;
  }
  setScheduleTimer(context, row);
}
