/** Applies the settings that the engine started with. They apply to all later records. */
import type { EngineStartedRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { reconstructReleases } from "../rules/deployments/releases.ts";
import { recordExistingRenames } from "../rules/deployments/routing-facts.ts";
import { syncPermitRules } from "../rules/dispatch/partition-permit-exchange.ts";
import { backfillPromiseExpiries } from "../rules/journal/unclaimed-promises.ts";
import { assumeEarlierRemovals } from "../rules/lifecycle/removed-successes.ts";
import { syncDeclaredSchedules } from "../rules/schedules/declared-schedules.ts";
import { isBehaviorOn } from "../versions.ts";

export function applyEngineStarted(
  context: ApplyContext,
  { epoch, settings, running }: EngineStartedRecord,
): void {
  const { tables } = context;
  const before = tables.settings;
  tables.editMeta().epoch = epoch;
  tables.setSettings(settings);
  if (running !== undefined && isBehaviorOn(settings, "backlog")) tables.editBacklog().running = running;
  if (!isBehaviorOn(before, "earlyPromises") && isBehaviorOn(settings, "earlyPromises"))
    backfillPromiseExpiries(context);
  const removesEmptyObjects =
    !isBehaviorOn(before, "emptyObjectRemoval") && isBehaviorOn(settings, "emptyObjectRemoval");
  if (removesEmptyObjects && tables.objects.scan("", "\uffff", 1).length > 0)
    tables.editMeta().mayHaveEmptyObjects = true;
  const addsEncodedInputs =
    !isBehaviorOn(before, "encodedScheduleInputs") && isBehaviorOn(settings, "encodedScheduleInputs");
  if (!isBehaviorOn(before, "declaredSchedules") || addsEncodedInputs) syncDeclaredSchedules(context);
  if (!isBehaviorOn(before, "removedSuccesses") && isBehaviorOn(settings, "removedSuccesses"))
    assumeEarlierRemovals(context);
  reconstructReleases(context);
  if (!isBehaviorOn(before, "routingFacts")) recordExistingRenames(tables);
  // A partition that was built from the rows of others has rules, but no permits yet.
  syncPermitRules(context, tables.limits.services);
}
