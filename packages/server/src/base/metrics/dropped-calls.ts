/** Counts the calls that were dropped because of each running singleton. A restart resets the counts. */

import { callGroupKey, type Invocation } from "@holdfast/engine";

/** The maximum number of groups that are counted. */
const GROUPS_MAX = 10_000;

export class DroppedCalls {
  readonly #byGroup = new Map<string, number>();

  /** Call for each invocation that completes. */
  noteEnd(row: Readonly<Invocation>): void {
    const group = dropGroupOf(row);
    if (group === undefined) return;
    const failure = row.attempt === 0 && row.result?.kind === "failure" ? row.result.failure : undefined;
    const code = failure?.metadata?.find(([key]) => key === "holdfast.code")?.[1];
    const count = this.#byGroup.get(group);
    if (code === "dropped") {
      if (count !== undefined || this.#byGroup.size < GROUPS_MAX) this.#byGroup.set(group, (count ?? 0) + 1);
    } else if (code !== "superseded") this.#byGroup.delete(group);
  }

  /** Returns the number of calls dropped because of `row`, which must be the in-flight call of its group. */
  causedBy(row: Readonly<Invocation>): number {
    return this.#byGroup.get(dropGroupOf(row) ?? "") ?? 0;
  }
}

function dropGroupOf(row: Readonly<Invocation>): string | undefined {
  return row.extras?.queueing?.singleton === "drop" ? callGroupKey(row) : undefined;
}
