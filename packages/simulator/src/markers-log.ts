/** Markers for the log and recovery. */

import type { EventOf, WorldEvent } from "./invariants/world-event.ts";

export const LOG_MARKERS = [
  "log: power was lost before some batches were durable",
  "log: the process was killed before some batches were durable",
  "log: an unacknowledged batch survived a crash",
  "log: an unacknowledged batch was lost in a crash",
  "log: several appends were in flight during a crash",
  "log: recovered from a trimmed log",
  "log: recovered many batches after the checkpoint",
  "log: recovered with no batches after the checkpoint",
  "log: recovered twice with no durable write in between",
] as const;

export type LogMarker = (typeof LOG_MARKERS)[number];

/** The number of batches by which a checkpoint must lag to count as far behind. */
const FAR = 20;

export class LogMarkers {
  readonly #reach: (marker: LogMarker) => void;
  /** The positions that the current incarnation has appended and that are not durable yet. */
  #underway = new Set<number>();
  #lost: ReadonlySet<number> = new Set();
  #durable = 0;
  #wasDurable = true;

  constructor(reach: (marker: LogMarker) => void) {
    this.#reach = reach;
  }

  observe(event: WorldEvent): void {
    switch (event.kind) {
      case "appended":
        this.#underway.add(event.position);
        return;
      case "durable":
        this.#underway.delete(event.position);
        this.#durable = event.position;
        this.#wasDurable = true;
        return;
      case "crashed":
        this.#crashed(event);
        return;
      case "recovered":
        this.#recovered(event);
        return;
      default:
    }
  }

  #crashed({ how }: EventOf<"crashed">): void {
    this.#lost = this.#underway;
    this.#underway = new Set();
    if (this.#lost.size > 1) this.#reach("log: several appends were in flight during a crash");
    if (this.#lost.size === 0) return;
    this.#reach(
      how === "power"
        ? "log: power was lost before some batches were durable"
        : "log: the process was killed before some batches were durable",
    );
  }

  #recovered({ batches, checkpointPosition }: EventOf<"recovered">): void {
    const tail = batches.at(-1)?.position ?? checkpointPosition;
    if (this.#lost.has(tail)) this.#reach("log: an unacknowledged batch survived a crash");
    if (this.#lost.has(this.#durable + 1) && tail <= this.#durable)
      this.#reach("log: an unacknowledged batch was lost in a crash");
    if ((batches[0]?.position ?? 1) > 1) this.#reach("log: recovered from a trimmed log");
    if (tail - checkpointPosition > FAR) this.#reach("log: recovered many batches after the checkpoint");
    if (tail === checkpointPosition && tail > 0)
      this.#reach("log: recovered with no batches after the checkpoint");
    if (!this.#wasDurable) this.#reach("log: recovered twice with no durable write in between");
    this.#wasDurable = false;
    this.#lost = new Set();
  }
}
