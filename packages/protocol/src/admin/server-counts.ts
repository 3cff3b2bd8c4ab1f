/** The response of `GET /counts`: the numbers that the console shows in its navigation. */
export type ServerCounts = {
  /** Invocations with any status except completed. This includes those that are backing off or paused. */
  readonly inFlight: number;
  readonly backingOff: number;
  readonly paused: number;
  readonly services: number;
  readonly schedules: number;
  /** Limit rules, including pauses and disabled rules. */
  readonly limitRules: number;
  /** Bulk actions that have not finished. */
  readonly runningJobs: number;
  /**
   * Invocations that were waiting for a promise or an awakeable at the last checkpoint. A wait for an awakeable is counted
   * once the invocation has suspended.
   */
  readonly decisions: number;
};
