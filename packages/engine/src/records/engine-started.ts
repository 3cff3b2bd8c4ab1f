/** Applies the settings that the engine started with. They apply to all later records. */
import type { EngineStartedRecord } from "../record.ts";
import { followDeclaredSchedules } from "../rules/declared-schedules.ts";
import type { Fold } from "../rules/fold.ts";
import { followSharedRules } from "../rules/limit-reports.ts";
import { reconstructReleases } from "../rules/releases.ts";
import { limitAllUnclaimed } from "../rules/unclaimed-promises.ts";
import { hasBehavior } from "../versions.ts";

export function startEngine(fold: Fold, { epoch, settings, running }: EngineStartedRecord): void {
  const { tables } = fold;
  const before = tables.settings;
  tables.editMeta().epoch = epoch;
  tables.setSettings(settings);
  if (running !== undefined && hasBehavior(settings, "backlog")) tables.editBacklog().running = running;
  if (!hasBehavior(before, "earlyPromises") && hasBehavior(settings, "earlyPromises"))
    limitAllUnclaimed(fold);
  if (!hasBehavior(before, "declaredSchedules")) followDeclaredSchedules(fold);
  reconstructReleases(fold);
  // A partition that was built from the rows of others has rules, but no permits yet.
  followSharedRules(fold, tables.limits.services);
}
