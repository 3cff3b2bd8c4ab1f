/**
 * Numbers over time, small and bounded: five minutes apart for a day, an hour apart for a month. It knows nothing of what they mean.
 *
 * Each interval is a document of the engine, so history is in backups and goes on where another server takes over. A crash loses
 * what was added since the last `flush`.
 */

import { documentKey, type DocumentChange } from "@holdfast/engine";
import { HOUR, type HistoryPoint } from "@holdfast/protocol";

import { documentText, keepDocuments } from "../engine/documents.ts";
import type { EngineAccess } from "../engine/engine-access.ts";

export const FINE_MS = 300_000;
export const HISTORY_KEPT_MS = 30 * 24 * HOUR;
const FINE = { name: "fine", stepMs: FINE_MS, keptMs: 24 * HOUR };
const COARSE = { name: "hours", stepMs: HOUR, keptMs: HISTORY_KEPT_MS };
/** Most series in one interval. Those that were added first stay. */
const SERIES_MAX = 1_000;
/** Documents that are read before the next pause, and old ones that one flush removes. */
const READ_AT_ONCE = 8;
const REMOVED_AT_ONCE = 50;
/** Digits of a time in a key, so that keys sort by it. */
const TIME_DIGITS = 16;

export type HistoryEngine = Pick<EngineAccess, "tables" | "now" | "submit" | "pause">;

type Tier = typeof FINE;
/** By the JSON of a series' name. */
type Interval = Map<string, [count: number, sum: number]>;

/** Words, from the general to the particular. */
export type SeriesName = readonly string[];
export type Series = { readonly name: SeriesName; readonly points: readonly HistoryPoint[] };
export type Reading = {
  readonly from: number;
  readonly to: number;
  readonly stepMs: number;
  readonly series: Series[];
};

export class History {
  readonly #engine: HistoryEngine;
  #pending: Interval = new Map();
  #pendingAt = 0;

  constructor(engine: HistoryEngine) {
    this.#engine = engine;
  }

  /** Adds `count` values with this sum to the interval that `at` lies in. */
  add(at: number, name: SeriesName, count: number, sum = 0): void {
    if (count === 0) return;
    if (startOf(FINE, at) !== this.#pendingAt) this.flush();
    this.#pendingAt = startOf(FINE, at);
    addTo(this.#pending, JSON.stringify(name), count, Math.round(sum));
  }

  /** Proposes what was added, and removes what is too old. If the engine accepts nothing now, the plots get a gap. */
  flush(): void {
    const pending = this.#pending;
    if (pending.size === 0) return;
    this.#pending = new Map();
    const changes = [FINE, COARSE].flatMap((tier): DocumentChange[] => {
      const key = this.#keyOf(tier, startOf(tier, this.#pendingAt));
      const interval = intervalIn(documentText(this.#engine.tables, key) ?? "[]");
      for (const [name, [count, sum]] of pending) addTo(interval, name, count, sum);
      return [{ key, text: JSON.stringify([...interval]) }, ...this.#tooOld(tier)];
    });
    keepDocuments(this.#engine, changes);
  }

  /** The series that `wants` chooses, over the last `ms`. Reads between other work. */
  async read(ms: number, wants: (name: SeriesName) => boolean): Promise<Reading> {
    const tier = ms <= FINE.keptMs ? FINE : COARSE;
    const to = this.#engine.now();
    const from = startOf(tier, Math.max(0, to - ms));
    const found = new Map<
      string,
      { readonly name: SeriesName; readonly points: HistoryPoint[] } | undefined
    >();
    const take = (at: number, interval: Interval): void => {
      for (const [text, [count, sum]] of interval) {
        if (!found.has(text)) {
          const name = JSON.parse(text) as SeriesName;
          found.set(text, wants(name) ? { name, points: [] } : undefined);
        }
        const points = found.get(text)?.points;
        const [, counted = 0, summed = 0] = (points?.at(-1)?.[0] === at ? points.pop() : undefined) ?? [];
        points?.push([at, counted + count, summed + sum]);
      }
    };
    for (let next = from; ; await this.#engine.pause()) {
      const intervals = this.#stored(tier, next, Number.MAX_SAFE_INTEGER, READ_AT_ONCE);
      for (const { at, text } of intervals) take(at, intervalIn(text));
      if (intervals.length < READ_AT_ONCE) break;
      next = (intervals.at(-1)?.at ?? to) + 1;
    }
    if (this.#pendingAt >= from) take(startOf(tier, this.#pendingAt), this.#pending);
    return { from, to, stepMs: tier.stepMs, series: [...found.values()].filter((one) => one !== undefined) };
  }

  #tooOld(tier: Tier): DocumentChange[] {
    const before = Math.max(0, this.#pendingAt - tier.keptMs - tier.stepMs);
    const old = this.#stored(tier, 0, before, REMOVED_AT_ONCE);
    return old.map(({ at }) => ({ key: this.#keyOf(tier, at), text: undefined }));
  }

  #stored(tier: Tier, from: number, to: number, limit: number): Array<{ at: number; text: string }> {
    const [first, end] = [documentKey(this.#keyOf(tier, from)), documentKey(this.#keyOf(tier, to))];
    const rows = this.#engine.tables.documents.scan(first, end, limit);
    return rows.map(([key, { text }]) => ({ at: Number(key.slice(-TIME_DIGITS)), text }));
  }

  #keyOf(tier: Tier, at: number): string {
    return `history/engine/${tier.name}/${String(at).padStart(TIME_DIGITS, "0")}`;
  }
}

function startOf({ stepMs }: Tier, at: number): number {
  return at - (at % stepMs);
}

function intervalIn(text: string): Interval {
  return new Map(JSON.parse(text) as Array<[string, [number, number]]>);
}

function addTo(interval: Interval, name: string, count: number, sum: number): void {
  const [counted, summed] = interval.get(name) ?? [0, 0];
  if (counted > 0 || interval.size < SERIES_MAX) interval.set(name, [counted + count, summed + sum]);
}
