/** The marker files that a restore leaves in a data directory for the next start. */

import { existsSync } from "node:fs";
import { join } from "node:path";

import { BackupError } from "./backup-error.ts";

/** Created before the first restored file. Renamed to `RESTORED_MARKER` once the last file is on disk. */
export const RESTORING_MARKER = "restore-unfinished";
/** Marks a completed restore. The first start deletes it. */
export const RESTORED_MARKER = "restored";

export function rejectPartialRestore(directory: string): void {
  if (!existsSync(join(directory, RESTORING_MARKER))) return;
  throw new BackupError(
    "restore_unfinished",
    `A restore into ${directory} has not finished.\nIf it was interrupted, run it again.`,
  );
}
