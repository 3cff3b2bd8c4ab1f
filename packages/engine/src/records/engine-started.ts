/** Applies the settings that the engine started with. They apply to all later records. */
import type { EngineStartedRecord } from "../record.ts";
import { syncDeclaredSchedules } from "../rules/declared-schedules.ts";
import type { ApplyContext } from "../rules/fold.ts";
import { syncSharedRules } from "../rules/limit-reports.ts";
import { reconstructReleases } from "../rules/releases.ts";
import { setAllUnclaimedExpiries } from "../rules/unclaimed-promises.ts";
import { hasBehavior } from "../versions.ts";

export function applyEngineStarted(
  context: ApplyContext,
  { epoch, settings, running }: EngineStartedRecord,
): void {
  const { tables } = context;
  const before = tables.settings;
  tables.editMeta().epoch = epoch;
  tables.setSettings(settings);
  if (running !== undefined && hasBehavior(settings, "backlog")) tables.editBacklog().running = running;
  if (!hasBehavior(before, "earlyPromises") && hasBehavior(settings, "earlyPromises"))
    setAllUnclaimedExpiries(context);
  if (!hasBehavior(before, "declaredSchedules")) syncDeclaredSchedules(context);
  reconstructReleases(context);
  // A partition that was built from the rows of others has rules, but no permits yet.
  syncSharedRules(context, tables.limits.services);
}
