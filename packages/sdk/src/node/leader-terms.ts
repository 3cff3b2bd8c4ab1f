/** Tracks the current leader of each cluster log, using the term that an engine sends when it connects. */

const TERM = /^([\w-]{1,64}) (\d{1,15})$/;
/** The maximum number of tracked logs. An endpoint normally serves one or a few. */
const LOGS_MAX = 100;

export class LeaderEpochTracker {
  /** The newest epoch by log. */
  readonly #epochs = new Map<string, number>();

  /** `term` is the unvalidated value of `LEADER_TERM_HEADER`. */
  begin(term: unknown): void {
    const [, log = "", epoch] = TERM.exec(String(term)) ?? [];
    if (epoch === undefined || Number(epoch) <= (this.#epochs.get(log) ?? 0)) return;
    this.#epochs.delete(log);
    this.#epochs.set(log, Number(epoch));
    const [oldest] = this.#epochs.keys();
    if (this.#epochs.size > LOGS_MAX && oldest !== undefined) this.#epochs.delete(oldest);
  }

  /** Returns true if a leader with a later epoch has connected. */
  isOver(term: unknown): boolean {
    const [, log = "", epoch] = TERM.exec(String(term)) ?? [];
    return epoch !== undefined && Number(epoch) < (this.#epochs.get(log) ?? 0);
  }
}
