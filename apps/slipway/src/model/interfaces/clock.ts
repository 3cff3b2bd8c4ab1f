/** The clock for all timestamps, delays and timeouts. */
export interface Clock {
  /** Milliseconds since the Unix epoch. */
  now(): number;
  /** Waits for `ms`. Rejects with the signal's reason if it aborts first. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}
