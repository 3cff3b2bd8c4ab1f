/** Detects a gap between pings that is long enough for the engine to give up, as after a step has blocked the event loop. */

/** The shortest silence after which an engine considers a process dead. */
const SILENCE_MS = 30_000;

export class SilenceDetector {
  readonly #elapsed: () => number;
  #lastPingAt: number;
  #silenceEndedAt = Number.NEGATIVE_INFINITY;

  constructor(elapsed: () => number) {
    this.#elapsed = elapsed;
    this.#lastPingAt = elapsed();
  }

  recordPing(): void {
    const now = this.#elapsed();
    if (now - this.#lastPingAt >= SILENCE_MS) this.#silenceEndedAt = now;
    this.#lastPingAt = now;
  }

  /** Stays true for a while, because the process handles the overdue pings before it sees that the connection has closed. */
  readonly wasSilent = (): boolean => {
    const now = this.#elapsed();
    return now - this.#lastPingAt >= SILENCE_MS || now - this.#silenceEndedAt < SILENCE_MS;
  };
}
