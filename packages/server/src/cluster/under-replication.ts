/** Detects that a partition has fewer running copies than were assigned or configured. */

import { MINUTE } from "@holdfast/protocol";

import type { Clock, ServerProblem } from "../base/index.ts";

/** A restart or a change of leader normally takes less time, and is therefore not reported. */
const TOLERATED_MS = MINUTE;

export class UnderReplicationWatch {
  readonly #clock: Pick<Clock, "elapsed">;
  readonly #replicas: number;
  #since: number | undefined;

  /** `replicas` is `cluster.replicas`, or 0 if it is not set. The default does not count, because a server may run alone on purpose. */
  constructor(clock: Pick<Clock, "elapsed">, replicas: number) {
    this.#clock = clock;
    this.#replicas = replicas;
  }

  /**
   * The leader calls this every second. `holders` and `running` are the names of the servers with an assigned and a running copy.
   * A copy that is being moved still counts, so a move is not a problem.
   */
  problems(holders: readonly string[], running: readonly string[]): readonly ServerProblem[] {
    const now = this.#clock.elapsed();
    const expected = holders.length === 0 ? 0 : Math.max(holders.length, this.#replicas);
    this.#since = running.length < expected ? (this.#since ?? now) : undefined;
    if (this.#since === undefined || now - this.#since < TOLERATED_MS) return [];
    const missing = holders.filter((name) => !running.includes(name)).join(", ");
    const message =
      `Only ${running.length} of ${expected} copies ${running.length === 1 ? "is" : "are"} running, so a failover can take longer. ` +
      (missing === ""
        ? "Start another server, or lower or remove cluster.replicas"
        : `Check ${missing}, or start another server`);
    return [{ code: "partition-under-replicated", message }];
  }
}
