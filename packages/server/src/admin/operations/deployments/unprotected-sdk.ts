/** Finds deployments whose SDK ignores the restore window, so that their transactions commit again after a restore. */

import { activeRestoreWindowMs, type Tables } from "@holdfast/engine";
import type { EndpointManifest } from "@holdfast/protocol";

/** Holdfast's SDKs record their commits since 0.7. Other SDKs have no transactions. */
export function unprotectedSdkWarnings(tables: Tables, { sdk }: Pick<EndpointManifest, "sdk">): string[] {
  if (activeRestoreWindowMs(tables) === 0 || !/^holdfast-sdk-\w+\/0\.[0-6]\./.test(sdk)) return [];
  return [
    `${sdk} records no commits for backup.restoreWindow, so its transactions can commit again after a restore. Upgrade the SDK to 0.7 or later.`,
  ];
}
