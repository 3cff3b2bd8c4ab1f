/** Detects that a partition has fewer running copies than it was assigned. */

import { MINUTE } from "@holdfast/protocol";

import type { Clock, ServerProblem } from "../base/index.ts";

/** A restart or a change of leader normally takes less time, and is therefore not reported. */
const TOLERATED_MS = MINUTE;

export class UnderReplicationWatch {
  readonly #clock: Pick<Clock, "elapsed">;
  #since: number | undefined;

  constructor(clock: Pick<Clock, "elapsed">) {
    this.#clock = clock;
  }

  /**
   * The leader calls this every second. `holders` and `running` are the names of the servers with an assigned and a running copy.
   * A copy that is being moved still counts, so a move is not a problem.
   */
  problems(holders: readonly string[], running: readonly string[]): readonly ServerProblem[] {
    const now = this.#clock.elapsed();
    this.#since = running.length < holders.length ? (this.#since ?? now) : undefined;
    if (this.#since === undefined || now - this.#since < TOLERATED_MS) return [];
    const missing = holders.filter((name) => !running.includes(name)).join(", ");
    const message =
      `Only ${running.length} of ${holders.length} copies ${running.length === 1 ? "is" : "are"} running, so a failover can take longer. ` +
      `Check ${missing}, or start another server`;
    return [{ code: "partition-under-replicated", message }];
  }
}
