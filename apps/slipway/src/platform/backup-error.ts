import { existsSync } from "node:fs";
import { join } from "node:path";

/**
 * Thrown when a backup cannot be created or restored, or a data directory cannot be moved. The first line of the message gives
 * the cause, and later lines suggest fixes.
 */
export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly code:
    | "not_a_backup"
    | "backup_cut_off"
    | "backup_damaged"
    | "backup_too_new"
    | "backup_failed"
    | "directory_moved"
    | "move_failed"
    | "move_rejected"
    | "rehearsal_failed"
    | "restore_refused"
    | "restore_failed"
    | "restore_unfinished";

  constructor(code: BackupError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

/** Created before the first restored file. Renamed to `RESTORED_MARKER` once the last file is on disk. */
export const RESTORING_MARKER = "restore-unfinished";
/** Marks a completed restore. The first start deletes it. */
export const RESTORED_MARKER = "restored";

export function isNewlyRestored(directory: string): boolean {
  return existsSync(join(directory, RESTORED_MARKER));
}
