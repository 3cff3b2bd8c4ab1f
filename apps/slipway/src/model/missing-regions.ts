import type { Region } from "./interfaces/region.ts";

/** Returns the planned regions that have been renamed or removed in the configuration. */
export function findMissingRegions(
  regions: readonly Region[],
  planned: readonly string[],
): readonly string[] {
  return planned.filter((region) => !regions.some(({ name }) => name === region));
}

/** Explains why a deployment is not served in one of its regions. The text has no final period. */
export function missingRegionText(deployment: string): string {
  return `the region is not configured, so Slipway does not serve ${deployment} there. Add the region to the configuration, or deploy to another region`;
}

/** Explains why a deployment's workers are unavailable. The text has no final period. */
export function unavailableWorkersText(deployment: string, workers: readonly string[]): string {
  return `Slipway does not run the workers of ${deployment} (${workers.join(", ")}), because its first region is not configured. Restore the region, or deploy with a different first region`;
}
