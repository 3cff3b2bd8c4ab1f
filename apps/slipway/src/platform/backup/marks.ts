/** What a restore leaves in a data directory for the next start. */

import { existsSync } from "node:fs";
import { join } from "node:path";

import { BackupError } from "./backup-error.ts";

/** It is there before the first file of the backup. When the last one is on the disk, it is renamed to `RESTORED`. */
export const UNFINISHED = "restore-unfinished";
/** The first start deletes it. */
export const RESTORED = "restored";

export function refuseHalfRestored(directory: string): void {
  if (!existsSync(join(directory, UNFINISHED))) return;
  throw new BackupError(
    "restore_unfinished",
    `A restore into ${directory} has not come to its end.\nIf it was interrupted, run it again.`,
  );
}
