/** Where the backup schedule keeps its state: in the data directory of a single server, or in the database of replicas. */

import { join } from "node:path";

import type { SlipwayDb } from "../../database/database.ts";
import { putRecord } from "../../database/named-records.ts";
import type { BackupStatus } from "../../model/backup-status.ts";
import { loadS3KeyPrefixes } from "../../storage/bucket-prefixes.ts";
import { readRecordedPrefixes } from "../../storage/recorded-prefixes.ts";
import { BACKUP_STATUS_DIR, writeBackupStatus } from "./status-file.ts";

export const BACKUP_STATUS_RECORD = "backup/status";

export interface BackupScheduleState {
  /** A restored or copied installation gets a new ID, so it never deletes the backups of the original. */
  installationId(): Promise<string>;
  writeStatus(status: BackupStatus): Promise<void>;
}

export function directoryScheduleState(directory: string): BackupScheduleState {
  return {
    installationId: async () => (await loadS3KeyPrefixes(join(directory, BACKUP_STATUS_DIR))).own,
    writeStatus: (status) => writeBackupStatus(directory, status),
  };
}

export function databaseScheduleState(database: SlipwayDb): BackupScheduleState {
  return {
    installationId: async () => {
      const prefixes = await readRecordedPrefixes(database.read);
      if (prefixes === undefined) throw new Error("The database records no bucket prefix.");
      return prefixes.own;
    },
    writeStatus: (status) => database.change((change) => putRecord(change, BACKUP_STATUS_RECORD, status)),
  };
}
