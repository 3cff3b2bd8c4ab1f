import { existsSync } from "node:fs";
import { join } from "node:path";

import { BackupError, RESTORING_MARKER } from "../backup-error.ts";
import { readMovedMarker } from "./moved-marker.ts";

/** Throws if the directory was moved to replicas, or holds a partial restore. */
export function requireUsableDataDir(directory: string): void {
  if (readMovedMarker(directory) !== undefined)
    throw new BackupError(
      "directory_moved",
      `${directory} was moved to replicas, and cannot be used again.\nStart the replicas with empty data directories. If the move was interrupted, first run move-to-replicas again.`,
    );
  if (!existsSync(join(directory, RESTORING_MARKER))) return;
  throw new BackupError(
    "restore_unfinished",
    `A restore into ${directory} has not finished.\nIf it was interrupted, run it again.`,
  );
}
