/**
 * Finds the rows that releases up to 0.5 kept for objects without state, in one pass after the upgrade. The position of the pass
 * is not stored, so a pass that a restart interrupts begins again.
 */
import { hasObjectState } from "@holdfast/engine";

import type { EngineAccess } from "./engine-access.ts";

const KEYS_PER_RECORD = 200;
/** Retention waits for a run, so a run must be short. */
const ROWS_PER_RUN = 10_000;

type Engine = Pick<EngineAccess, "tables" | "pause" | "propose">;

export class EmptyObjectSweep {
  readonly #engine: Engine;
  /** The row key at which the pass continues. */
  #from = "";

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  async run(): Promise<void> {
    const engine = this.#engine;
    const { tables } = engine;
    if (tables.meta.mayHaveEmptyObjects !== true || !tables.hasBehavior("emptyObjectRemoval")) return;
    const keys: string[] = [];
    let next: string | undefined;
    let read = 0;
    for (const [key, object] of tables.objects.each(this.#from, "\uffff")) {
      if (read++ === ROWS_PER_RUN) {
        next = key;
        break;
      }
      if (object.stateVersion > 0 && !hasObjectState(object)) keys.push(key);
      await engine.pause();
    }
    do {
      const slice = keys.splice(0, KEYS_PER_RECORD);
      const isLast = next === undefined && keys.length === 0;
      const outcome = await engine.propose({ kind: "drop-empty-objects", keys: slice, isLast });
      if (!outcome.ok) return;
    } while (keys.length > 0);
    this.#from = next ?? "";
  }
}
