/** Describes restored data that has not been activated. */
export interface PassiveStatus {
  /** The time of the restored backup, in epoch milliseconds. */
  readonly backupAt: number;
}

/** The same text serves the log, readiness, the status and rejected requests. */
export function passiveText(command = "slipway activate"): string {
  return `Slipway is passive, because its data was restored from a backup. It runs nothing and rejects changes. Stop the original server, and then run: ${command}`;
}
