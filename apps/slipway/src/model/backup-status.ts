/** The state of scheduled backups. Times are in epoch milliseconds. */
export interface BackupStatus {
  /** The destination, such as "s3://bucket/prefix". */
  readonly to: string;
  readonly everyMs: number;
  /** This installation's newest backup. `omitsFiles` is true if Slipway could not read some files. */
  readonly last?: { readonly url: string; readonly time: number; readonly omitsFiles: boolean } | undefined;
  /** The most recent failure. It is cleared when a retry succeeds. */
  readonly failure?: { readonly time: number; readonly message: string } | undefined;
  /** The start time of the backup that is in progress. */
  readonly startedAt?: number | undefined;
}
