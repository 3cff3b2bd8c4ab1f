/**
 * Keeps a timeout from overtaking an event that the coordinator has accepted. If an invocation is waiting for an event, its sleeps
 * end only after this partition has caught up with the coordinator. A postponed timer stays in its table, so it survives a crash.
 */

import type { ApplyOutcome, RecordBody, Tables } from "@holdfast/engine";

import type { Clock } from "../../base/index.ts";
import type { FlushQueue } from "./flush-queue.ts";

/** The delay before a rejected record is proposed again, in ms. */
const RETRY_MS = 100;

type Deps = {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly submit: (record: RecordBody, done: (outcome: ApplyOutcome) => void) => void;
};
/** The timers of one record, and their invocations. */
type Group = { readonly keys: string[]; readonly ids: Set<string> };

export class EventTimeoutBarrier {
  readonly #deps: Deps;
  readonly #flushes: FlushQueue;
  /** The last group of each invocation. Its later timers are postponed too, so that they keep their order. */
  readonly #postponed = new Map<string, Group>();
  /** The groups whose flush has ended. They fire one at a time. */
  readonly #ready: Group[] = [];
  #isClosed = false;

  constructor(deps: Deps, flushes: FlushQueue) {
    this.#deps = deps;
    this.#flushes = flushes;
  }

  /** Returns the due timers that may fire now, and fires the others later. */
  admit(keys: readonly string[]): readonly string[] {
    const { timers, partitions } = this.#deps.tables;
    if (partitions.isCoordinator) return keys;
    const group: Group = { keys: [], ids: new Set() };
    const checked = new Set<string>();
    const admitted: string[] = [];
    for (const key of keys) {
      const { kind, id = "" } = timers.get(key) ?? {};
      if (kind === "sleep" && !checked.has(id)) {
        checked.add(id);
        if (this.#mustWait(id)) group.ids.add(id);
      }
      (kind === "sleep" && group.ids.has(id) ? group.keys : admitted).push(key);
    }
    for (const id of group.ids) this.#postponed.set(id, group);
    if (group.keys.length > 0)
      this.#flushes.request(() => {
        if (this.#ready.push(group) === 1) this.#fireNext();
      });
    return admitted;
  }

  close(): void {
    this.#isClosed = true;
  }

  #mustWait(id: string): boolean {
    const operations = this.#deps.tables.invocations.get(id)?.open.values() ?? [];
    return this.#postponed.has(id) || [...operations].some(({ kind }) => kind === "event");
  }

  #fireNext(): void {
    const [group] = this.#ready;
    if (group === undefined || this.#isClosed) return;
    const retry = (): void => void this.#deps.clock.after(RETRY_MS, () => this.#fireNext());
    try {
      this.#deps.submit({ kind: "timers-fired", keys: group.keys }, ({ ok }) => {
        if (!ok) return retry();
        for (const id of group.ids) if (this.#postponed.get(id) === group) this.#postponed.delete(id);
        this.#ready.shift();
        this.#fireNext();
      });
    } catch {
      retry(); // The partition currently accepts no records.
    }
  }
}
