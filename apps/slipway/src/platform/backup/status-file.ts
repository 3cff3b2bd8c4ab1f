/**
 * Stores the state of scheduled backups in the data directory, so that it can be reported while the bucket or Slipway is
 * down. The schedule itself never depends on this file.
 */

import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

import type { BackupStatus } from "../../model/backup-status.ts";
import { writeAtomic } from "../../runtimes/files/deployment-folder.ts";

/** The directory with the status and the installation's ID. Backups do not include it. */
export const BACKUP_STATUS_DIR = "backup-schedule";

function statusPath(dataDirectory: string): string {
  return join(dataDirectory, BACKUP_STATUS_DIR, "status.json");
}

export function readBackupStatus(dataDirectory: string): BackupStatus | undefined {
  try {
    return JSON.parse(readFileSync(statusPath(dataDirectory), "utf8")) as BackupStatus;
  } catch {
    return undefined; // The next attempt rebuilds a missing or unreadable file.
  }
}

export async function writeBackupStatus(dataDirectory: string, status: BackupStatus): Promise<void> {
  mkdirSync(join(dataDirectory, BACKUP_STATUS_DIR), { recursive: true });
  await writeAtomic(statusPath(dataDirectory), JSON.stringify(status));
}

export function removeBackupStatus(dataDirectory: string): void {
  rmSync(statusPath(dataDirectory), { force: true });
}
