/** The values that the handlers of the `growth` scenarios share between all contenders. */

/** Makes a state entry about 200 bytes long. */
export const PROFILE: string = "x".repeat(160);
/** The result of a poll, of about 200 bytes. */
export const POLL_STATUS: object = { state: "pending", detail: "x".repeat(170) };
/** The steps before a polling loop run concurrently in batches, which shortens the preparation. */
export const STEPS_PER_BATCH = 100;
/** The time between the responses of two consecutive callees of a fan-out. */
export const STAGGER_MS = 20;

export interface Member {
  readonly index: number;
  readonly visits: number;
  readonly profile: string;
}

export interface PollingPlan {
  /** The number of steps that represent earlier polls. */
  readonly steps: number;
  readonly polls: number;
  readonly sleepMs: number;
  /** Each poll appends one byte to this file. Asking the process for its progress would add to its CPU time. */
  readonly progressFile: string;
}
