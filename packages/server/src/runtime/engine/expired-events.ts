/**
 * Removes the markers of expired events. A marker is needed while an invocation that was created before the expiry can still wait
 * for the event: while it is in flight, or has failed and can be restarted. The state machine has no index of invocations by age,
 * so the server decides.
 */
import { EXPIRED_EVENT_PREFIX, type EventPointer, type ExpiredEventRow } from "@holdfast/engine";
import { HOUR, OPEN_STATUSES } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";

/** "0" is the character after "/". */
const MARKERS_END = `${EXPIRED_EVENT_PREFIX.slice(0, -1)}0`;
const MARKERS_PER_RECORD = 200;

type Engine = Pick<EngineAccess, "tables" | "store" | "now" | "pause" | "propose" | "checkpoint">;

export class ExpiredEventMarkerSweep {
  readonly #engine: Engine;
  #nextAt = 0;
  /** No marker has expired before this time. */
  #sweptUntil = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Does nothing if it has run within the last hour. */
  async run(): Promise<void> {
    const engine = this.#engine;
    const now = engine.now();
    if (now < this.#nextAt) return;
    this.#nextAt = now + HOUR;
    if (engine.tables.events.expired.scan(EXPIRED_EVENT_PREFIX, MARKERS_END, 1).length === 0) return;
    // The store must have every invocation that was created before `now`.
    await engine.checkpoint();
    const oldest = [{ status: OPEN_STATUSES }, { status: ["completed"], result: "failure" }].flatMap(
      (conditions) => engine.store.findInvocations({ ...conditions, order: "oldest", limit: 1 }),
    );
    const until = Math.min(now, ...oldest.map(({ columns }) => columns.createdAt));
    if (until <= this.#sweptUntil) return;
    await removeEventMarkers(engine, (_topic, { expiredAt }) => expiredAt < until);
    this.#sweptUntil = until;
  }
}

export async function removeEventMarkers(
  engine: Engine,
  isSelected: (topic: string, marker: Readonly<ExpiredEventRow>) => boolean,
): Promise<void> {
  const selected: EventPointer[] = [];
  const flush = () => engine.propose({ kind: "forget-events", events: selected.splice(0) });
  for (const [key, marker] of engine.tables.events.expired.each(EXPIRED_EVENT_PREFIX, MARKERS_END)) {
    const topic = key.slice(EXPIRED_EVENT_PREFIX.length);
    if (isSelected(topic, marker)) selected.push([topic, marker.position]);
    await (selected.length === MARKERS_PER_RECORD ? flush() : engine.pause());
  }
  if (selected.length > 0) await flush();
}
