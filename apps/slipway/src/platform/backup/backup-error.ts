/** A backup cannot be made or restored. The first line of the message says why, the others what helps. */
export class BackupError extends Error {
  override readonly name = "BackupError";
  /** For programs. */
  readonly code:
    | "not_a_backup"
    | "backup_cut_off"
    | "backup_damaged"
    | "backup_too_new"
    | "backup_failed"
    | "restore_refused"
    | "restore_failed"
    | "restore_unfinished";

  constructor(code: BackupError["code"], message: string) {
    super(message);
    this.code = code;
  }
}
