import { MUST_RUN_STATUSES, DEPLOYING_STATUSES, type DeploymentStatus } from "../model/deployment-status.ts";
import type { Region } from "../model/interfaces/region.ts";
import { findMissingRegions, missingRegionText, unavailableWorkersText } from "../model/missing-regions.ts";
import { parseRunPlan } from "../model/run-plan.ts";
import { setAsideFilesWarning } from "../model/set-aside-files.ts";

interface Row {
  readonly id: string;
  readonly status: DeploymentStatus;
  readonly plan: string | null;
  readonly environmentId: string;
  readonly liveId: string | null;
  readonly isStopped: number;
}

/** Empty lists are omitted. */
type RegionReport = Partial<
  Readonly<Record<"notes" | "missingRegions" | "unavailableWorkers", readonly string[]>> & {
    readonly filesWarning: string;
  }
>;

/**
 * Collects the regions' notes about a deployment, and the effects of its missing regions. A region that was renamed or
 * removed reports nothing, so its deployments would otherwise look healthy.
 */
export function deploymentRegionReport(regions: readonly Region[], row: Row): RegionReport {
  const { id, status } = row;
  const isLive = row.liveId === id;
  const isInUse = isLive
    ? row.isStopped === 0
    : MUST_RUN_STATUSES.includes(status) || DEPLOYING_STATUSES.includes(status);
  const { regions: planned = [], workers = [] } = parseRunPlan(row.plan) ?? {};
  const missingRegions = isInUse ? findMissingRegions(regions, planned) : [];
  // Workers do not move to another region, because a removed cluster may still be running them.
  const unavailableWorkers =
    isLive && missingRegions.includes(planned[0] ?? "")
      ? workers.filter(({ count }) => count > 0).map(({ name }) => name)
      : [];
  const notes = [
    ...missingRegions.map((region) => `${region}: ${missingRegionText(id)}.`),
    ...(unavailableWorkers.length === 0 ? [] : [`${unavailableWorkersText(id, unavailableWorkers)}.`]),
    ...regions.flatMap((region) => region.notes?.().get(id) ?? []),
  ];
  const filesWarning = setAsideFilesWarning(regions, row.environmentId);
  return {
    ...(filesWarning !== undefined && { filesWarning }),
    ...(notes.length > 0 && { notes }),
    ...(missingRegions.length > 0 && { missingRegions }),
    ...(unavailableWorkers.length > 0 && { unavailableWorkers }),
  };
}
