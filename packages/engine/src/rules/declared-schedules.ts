/** Keeps the declared schedules in step with the code that serves new calls, in the record that changes that code. */
import { declaredScheduleName, type ScheduleSettings } from "@holdfast/protocol";

import { isFifthEdition, isSixthEdition } from "../limits.ts";
import type { CoveredPeriod, ScheduleRow } from "../schedule-rows.ts";
import { byCodeUnit } from "../tables/key-order.ts";
import type { Tables } from "../tables/tables.ts";
import type { Fold } from "./fold.ts";
import { addPeriod, periodOfAllRuns, spanning } from "./schedule-coverage.ts";
import {
  armSchedule,
  changeSettings,
  dropWaiting,
  insertSchedule,
  noteNotRun,
  planAnew,
  retireTiming,
  settingsOfSchedule,
  timingKey,
} from "./schedules.ts";

/** A schedule that is dropped keeps its row, so that a roll back finds history, pause and overrides as they were. */
export function followDeclaredSchedules(fold: Fold): void {
  const { schedules, settings } = fold.tables;
  // An older server stored the manifests of newer SDKs as they came, and set no timers for them.
  if (!isFifthEdition(settings)) return;
  const wanted = declaredIn(fold.tables);
  const appeared: string[] = [];
  // The order of the services depends on whether the tables were loaded from a checkpoint.
  for (const [name, declared] of [...wanted].sort(([a], [b]) => byCodeUnit(a, b))) {
    const known = schedules.get(name);
    if (known === undefined || known.ended?.why === "undeclared") appeared.push(name);
    if (known === undefined) insertSchedule(fold, name, { declared, set: {} });
    else if (
      known.ended?.why === "undeclared" ||
      JSON.stringify(known.declared) !== JSON.stringify(declared)
    ) {
      const row = schedules.edit(name);
      changeSettings(fold, row, { declared });
      if (row.ended?.why === "undeclared") planAnew(fold, row);
    }
  }
  const dropped = [...schedules.declared()].filter(
    ({ name, ended }) => !wanted.has(name) && ended?.why !== "undeclared",
  );
  if (isSixthEdition(settings) && appeared.length > 0) inheritRuns(fold, appeared, dropped);
  for (const { name } of dropped) undeclare(fold, schedules.edit(name));
}

function undeclare(fold: Fold, row: ScheduleRow): void {
  retireTiming(fold, row, settingsOfSchedule(row));
  row.ended = { why: "undeclared" };
  row.modifiedAt = fold.at;
  dropWaiting(fold, row, "undeclared");
  // With an earlier timing, the next tick gives the remaining occurrences their outcome.
  if (row.earlier === undefined) {
    if (row.next !== undefined && row.next.due <= fold.at)
      noteNotRun(fold, row, { due: row.next.due, why: "undeclared" });
    delete row.next;
  }
  armSchedule(fold, row);
}

/**
 * A manifest does not say that a schedule was renamed. A schedule that appears may succeed one that the same release drops, or one
 * with the same handler name and timing in another service. It inherits the period of their runs, so that a backfill asks first.
 */
function inheritRuns(
  fold: Fold,
  appeared: readonly string[],
  dropped: ReadonlyArray<Readonly<ScheduleRow>>,
): void {
  const { schedules } = fold.tables;
  const isNew = new Set(appeared);
  const ofDropped = periodOfAllRuns(dropped, fold.at);
  // A service can have many lookalikes, so they are merged into one period per service first.
  const lookalikes = new Map<string, Map<string, CoveredPeriod>>();
  for (const row of schedules.declared()) {
    const period = isNew.has(row.name) ? undefined : periodOfAllRuns([row], fold.at);
    if (row.declared === undefined || period === undefined) continue;
    const key = lookalikeKey(row.declared);
    const byService = lookalikes.get(key) ?? new Map<string, CoveredPeriod>();
    byService.set(row.declared.service, spanning([period, byService.get(row.declared.service) ?? period]));
    lookalikes.set(key, byService);
  }
  for (const name of appeared) {
    const row = schedules.edit(name);
    const periods = ofDropped === undefined ? [] : [ofDropped];
    for (const [service, period] of (row.declared && lookalikes.get(lookalikeKey(row.declared))) ?? [])
      if (service !== row.declared?.service) periods.push(period);
    if (periods.length > 0) addPeriod(row, spanning(periods), fold.at);
  }
}

/** Equal for a declared schedule before and after its service is renamed. */
export function lookalikeKey(declared: Omit<ScheduleSettings, "service">): string {
  return `${declared.handler} ${timingKey(declared)}`;
}

function declaredIn(tables: Tables): ReadonlyMap<string, ScheduleSettings> {
  const declared = new Map<string, ScheduleSettings>();
  for (const [service, { handlers }] of tables.services)
    for (const [handler, { schedules = [] }] of handlers)
      for (const { name, ...fields } of schedules)
        declared.set(declaredScheduleName(service, handler, name), { ...fields, service, handler });
  return declared;
}
