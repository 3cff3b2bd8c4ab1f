/** The resource limits of an engine. */

export type EngineLimits = {
  /** The size at which a batch is closed early, in bytes. */
  readonly batchBytesMax: number;
  /** The maximum number of bytes that are accepted but not yet durable. Further proposals are rejected as overload. */
  readonly pendingBytesMax: number;
  /** The maximum size of a session message, in bytes. */
  readonly messageBytesMax: number;
  /** The maximum number of concurrent attempts. */
  readonly attemptsMax: number;
  /** The total size of the large journals in flight at which further attempts with a large journal wait, in bytes. */
  readonly journalBudgetBytes: number;
  /** The maximum disk space for completed invocations, in bytes. The oldest are removed first. 0 means no limit. */
  readonly diskBudgetBytes: number;
  /**
   * An invocation is suspected of causing crashes once it has been running during this many consecutive crashes without
   * finishing a step.
   */
  readonly crashesMax: number;
  /** The initial delay before a suspected invocation resumes after a crash, in ms. */
  readonly crashHoldMs: number;
};

export const defaultEngineLimits: EngineLimits = {
  batchBytesMax: 1024 * 1024,
  pendingBytesMax: 64 * 1024 * 1024,
  messageBytesMax: 32 * 1024 * 1024,
  attemptsMax: 100_000,
  journalBudgetBytes: 256 * 1024 * 1024,
  diskBudgetBytes: 20 * 1024 * 1024 * 1024,
  crashesMax: 20,
  crashHoldMs: 30_000,
};
