/** Reads the restores that the data has been through, which `restoreBackup` writes in every partition, and records the activation. */

import {
  activeRestoreWindowMs,
  type ApplySettings,
  type DocumentChange,
  readRestoreHistory,
  RESTORE_DOCUMENT,
  type RestoreHistory,
  type Tables,
} from "@holdfast/engine";
import { formatDuration } from "@holdfast/protocol";

import { toIso } from "../../base/index.ts";

export function isPassiveData(tables: Tables): boolean {
  const history = readRestoreHistory(tables);
  return history !== undefined && history.activatedAt === undefined;
}

/** Returns the change that the first start of restored data must record. Lost commits are recognized from `now` on. */
export function activationChanges(tables: Tables, now: number): DocumentChange[] {
  const history = readRestoreHistory(tables);
  if (history === undefined || hasStarted(history)) return [];
  const { awaitsFirstStart: _awaitsFirstStart, ...rest } = history;
  return [{ key: RESTORE_DOCUMENT, text: JSON.stringify({ ...rest, activatedAt: now }) }];
}

/** A start without the setting keeps the recorded window while it lasts, because the lost transactions would otherwise commit again. */
export function withNeededRestoreWindow(
  settings: ApplySettings,
  tables: Tables,
  now: number,
  onWarning: (message: string) => void,
): ApplySettings {
  const history = readRestoreHistory(tables);
  if (history === undefined || (settings.restoreWindowMs ?? 0) > 0) return settings;
  const { restoreWindowMs = 0 } = tables.settings;
  const since = history.awaitsFirstStart === true ? now : (history.activatedAt ?? now);
  if (restoreWindowMs === 0 || now >= since + restoreWindowMs) return settings;
  onWarning(
    `backup.restoreWindow is not set, but the restored data has a window of ${formatDuration(restoreWindowMs)}. It stays in force until that time has passed since the activation, so that lost transactions do not commit again. Set it to protect later restores too`,
  );
  return { ...settings, restoreWindowMs };
}

/** Returns a warning if restored data has not started yet, and is older than its window. It may have aged since the restore. */
export function outdatedDataWarning(tables: Tables, now: number): string | undefined {
  const history = readRestoreHistory(tables);
  const { restoreWindowMs = 0 } = tables.settings;
  if (history === undefined || hasStarted(history) || !tables.partitions.isCoordinator) return undefined;
  if (restoreWindowMs === 0 || now - history.backupAt <= restoreWindowMs) return undefined;
  return `The restored data is from ${toIso(history.backupAt)}, which is outside its restore window of ${formatDuration(restoreWindowMs)}. Transactions from before the window can commit again, and outbox rows from that time can be lost`;
}

function hasStarted({ activatedAt, awaitsFirstStart }: RestoreHistory): boolean {
  return activatedAt !== undefined && awaitsFirstStart !== true;
}

export function warnOfDelayedRestoreWindow(tables: Tables, onWarning: (message: string) => void): void {
  const isDelayed = (tables.settings.restoreWindowMs ?? 0) > 0 && activeRestoreWindowMs(tables) === 0;
  if (isDelayed && tables.partitions.isCoordinator)
    onWarning(
      "backup.restoreWindow does not protect transactions until the cluster has finished its upgrade. Run holdfast cluster to see what holds it back, and create a backup afterward",
    );
}
