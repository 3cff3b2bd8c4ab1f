/** What an engine takes on at most. */

export type EngineLimits = {
  /** A batch is closed early at this size. */
  readonly batchBytesMax: number;
  /** Most bytes that are accepted and not durable yet. Further proposals are refused as overload. */
  readonly pendingBytesMax: number;
  /** Largest message of a session. */
  readonly messageBytesMax: number;
  /** Attempts under way at a time. */
  readonly attemptsMax: number;
  /** Most bytes of completed invocations on disk. The oldest are removed first. 0: no limit. */
  readonly diskBudgetBytes: number;
  /** Crashes in a row, without a finished step, after which an invocation that ran in each is suspected of causing them. */
  readonly crashesMax: number;
  /** First delay of the suspects that resume later after a crash, ms. */
  readonly crashHoldMs: number;
};

export const defaultEngineLimits: EngineLimits = {
  batchBytesMax: 1024 * 1024,
  pendingBytesMax: 64 * 1024 * 1024,
  messageBytesMax: 32 * 1024 * 1024,
  attemptsMax: 100_000,
  diskBudgetBytes: 20 * 1024 * 1024 * 1024,
  crashesMax: 20,
  crashHoldMs: 30_000,
};
