/** This process's term as the leader of a replicated installation. A single Slipway has none. */
export interface Leadership {
  /** A safe integer that exceeds the epoch of every earlier leader, also after a restore or a move. Not consecutive. */
  readonly epoch: number;
  /**
   * Resolves only if no successor had taken over when the call was made. It reads the database, so it waits during an outage
   * and must not be called inside a transaction.
   */
  confirm(): Promise<void>;
}
