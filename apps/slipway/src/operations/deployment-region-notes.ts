import { RUNNING_STATUSES, IN_FLIGHT_STATUSES, type DeploymentStatus } from "../model/deployment-status.ts";
import type { Region } from "../model/interfaces/region.ts";
import { findMissingRegions, missingRegionText, unavailableWorkersText } from "../model/missing-regions.ts";
import { parsePlan } from "../model/run-plan.ts";
import { setAsideWarning } from "../model/set-aside-files.ts";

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
export function buildRegionReport(regions: readonly Region[], row: Row): RegionReport {
  const { id, status } = row;
  const isLive = row.liveId === id;
  const isInUse = isLive
    ? row.isStopped === 0
    : RUNNING_STATUSES.includes(status) || IN_FLIGHT_STATUSES.includes(status);
  const { regions: planned = [], workers = [] } = parsePlan(row.plan) ?? {};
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
  const filesWarning = setAsideWarning(regions, row.environmentId);
  return {
    ...(filesWarning !== undefined && { filesWarning }),
    ...(notes.length > 0 && { notes }),
    ...(missingRegions.length > 0 && { missingRegions }),
    ...(unavailableWorkers.length > 0 && { unavailableWorkers }),
  };
}
