/** Counts the timers of streams, lists and events, so that each row can be compared with the timers that it needs. */
import type { TimerRow } from "../rows.ts";

const KINDS = ["stream", "list", "event", "event-waiters", "event-starts", "event-cancels", "batch"] as const;

export class RowTimerCountChecker {
  readonly #counts = new Map<string, number>();

  add({ kind, id }: Readonly<TimerRow>): void {
    if (!KINDS.some((each) => each === kind)) return;
    const name = `${kind} ${id}`;
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }

  /** Returns the problem if a row does not have the expected number of timers. Call it once for each row and kind. */
  claim(kind: (typeof KINDS)[number], id: string, expected: number): string | undefined {
    const name = `${kind} ${id}`;
    const count = this.#counts.get(name) ?? 0;
    this.#counts.delete(name);
    return count === expected ? undefined : `has ${count} timers of the kind "${kind}", expected ${expected}`;
  }

  /** Returns the subjects of the timers that no row has claimed. */
  unclaimed(): Iterable<string> {
    return this.#counts.keys();
  }
}
