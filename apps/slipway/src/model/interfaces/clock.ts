/** A source of the current time and of delays, which tests can replace. */
export interface SlipwayClock {
  /** Milliseconds since the Unix epoch. */
  now(): number;
  /** Waits for `ms`. Rejects with the signal's reason if it aborts first. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}
