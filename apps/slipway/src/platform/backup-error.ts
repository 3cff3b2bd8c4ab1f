/**
 * Thrown when a backup cannot be created or restored. The first line of the message gives the cause, and later lines suggest
 * fixes.
 */
export class BackupError extends Error {
  override readonly name = "BackupError";
  /** The machine-readable error code. */
  readonly code:
    | "not_a_backup"
    | "backup_cut_off"
    | "backup_damaged"
    | "backup_too_new"
    | "backup_failed"
    | "rehearsal_failed"
    | "restore_refused"
    | "restore_failed"
    | "restore_unfinished";

  constructor(code: BackupError["code"], message: string) {
    super(message);
    this.code = code;
  }
}
