/**
 * A small, bounded time-series store, with five-minute resolution for a day and hourly resolution for a month. It does not
 * interpret the values.
 *
 * Each interval is stored as an engine document, so the history is included in backups and survives a failover. A crash
 * loses the values added since the last `flush`.
 */

import { documentKey, type DocumentChange } from "@holdfast/engine";
import { HoldfastError, HOUR, type HistoryPoint } from "@holdfast/protocol";

import { shape, StoredDocument } from "../base/stored-document.ts";
import { documentText, keepDocuments } from "../engine/documents.ts";
import type { EngineAccess } from "../engine/engine-access.ts";

export const FINE_MS = 300_000;
export const HISTORY_KEPT_MS = 30 * 24 * HOUR;
const FINE = { name: "fine", stepMs: FINE_MS, keptMs: 24 * HOUR };
const COARSE = { name: "hours", stepMs: HOUR, keptMs: HISTORY_KEPT_MS };
/** The maximum number of series in one interval. The series that were added first are kept. */
const SERIES_MAX = 1_000;
/** The number of documents read between pauses, and the number of expired documents that one flush removes. */
const READ_AT_ONCE = 8;
const REMOVED_AT_ONCE = 50;
/** The width to which times are padded in keys, so that the keys sort by time. */
const TIME_DIGITS = 16;

export type HistoryEngine = Pick<EngineAccess, "tables" | "now" | "submit" | "pause">;

type Tier = typeof FINE;
/** The values of one interval, keyed by the JSON of the series name. */
type Interval = Map<string, Value>;
type Value = readonly [name: SeriesName, count: number, sum: number];
type StoredInterval = { readonly series: readonly Value[] };

const INTERVAL = new StoredDocument({
  name: "history interval",
  shape: shape.object<StoredInterval>({
    series: shape.array(shape.tuple<Value>(shape.array(shape.string), shape.number, shape.number)),
  }),
  upgrades: [
    (entries: Array<[name: string, numbers: unknown[]]>) => ({
      series: entries.map(([name, [count, sum]]) => [JSON.parse(name) as unknown, count, sum]),
    }),
  ],
});

/** The segments of a series name, from general to specific. */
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
  readonly #onUnreadable: (error: HoldfastError) => void;
  readonly #reported = new Set<string>();
  #pending: Interval = new Map();
  #pendingAt = 0;

  /**
   * `onUnreadable` is called once for each stored interval that cannot be read. That interval is a gap in the charts until
   * it expires.
   */
  constructor(engine: HistoryEngine, onUnreadable: (error: HoldfastError) => void = () => {}) {
    this.#engine = engine;
    this.#onUnreadable = onUnreadable;
  }

  /** Adds `count` values with the given sum to the interval that contains `at`. */
  add(at: number, name: SeriesName, count: number, sum = 0): void {
    if (count === 0) return;
    if (startOf(FINE, at) !== this.#pendingAt) this.flush();
    this.#pendingAt = startOf(FINE, at);
    addTo(this.#pending, [name, count, Math.round(sum)]);
  }

  /** Writes the pending values, and removes expired intervals. If the engine rejects the write, the charts have a gap. */
  flush(): void {
    const pending = this.#pending;
    if (pending.size === 0) return;
    this.#pending = new Map();
    const changes = [FINE, COARSE].flatMap((tier): DocumentChange[] => {
      const key = this.#keyOf(tier, startOf(tier, this.#pendingAt));
      const text = documentText(this.#engine.tables, key);
      const stored = text === undefined ? [] : this.#valuesIn(key, text);
      if (stored === undefined) return this.#tooOld(tier);
      const interval: Interval = new Map();
      for (const value of [...stored, ...pending.values()]) addTo(interval, value);
      return [{ key, text: INTERVAL.write({ series: [...interval.values()] }) }, ...this.#tooOld(tier)];
    });
    keepDocuments(this.#engine, changes);
  }

  /** Returns the series that `wants` selects, for the last `ms`. Yields to other work while reading. */
  async read(ms: number, wants: (name: SeriesName) => boolean): Promise<Reading> {
    const tier = ms <= FINE.keptMs ? FINE : COARSE;
    const to = this.#engine.now();
    const from = startOf(tier, Math.max(0, to - ms));
    const found = new Map<
      string,
      { readonly name: SeriesName; readonly points: HistoryPoint[] } | undefined
    >();
    const take = (at: number, values: Iterable<Value>): void => {
      for (const [name, count, sum] of values) {
        const text = JSON.stringify(name);
        if (!found.has(text)) found.set(text, wants(name) ? { name, points: [] } : undefined);
        const points = found.get(text)?.points;
        const [, counted = 0, summed = 0] = (points?.at(-1)?.[0] === at ? points.pop() : undefined) ?? [];
        points?.push([at, counted + count, summed + sum]);
      }
    };
    for (let next = from; ; await this.#engine.pause()) {
      const intervals = this.#stored(tier, next, Number.MAX_SAFE_INTEGER, READ_AT_ONCE);
      for (const { at, text } of intervals) take(at, this.#valuesIn(this.#keyOf(tier, at), text) ?? []);
      if (intervals.length < READ_AT_ONCE) break;
      next = (intervals.at(-1)?.at ?? to) + 1;
    }
    if (this.#pendingAt >= from) take(startOf(tier, this.#pendingAt), this.#pending.values());
    return { from, to, stepMs: tier.stepMs, series: [...found.values()].filter((one) => one !== undefined) };
  }

  #valuesIn(key: string, text: string): readonly Value[] | undefined {
    const interval = INTERVAL.tryRead(key, text);
    if (!(interval instanceof HoldfastError)) return interval.series;
    if (!this.#reported.has(key)) this.#onUnreadable(interval);
    this.#reported.add(key);
    return undefined;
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

function addTo(interval: Interval, [name, count, sum]: Value): void {
  const key = JSON.stringify(name);
  const [, counted, summed] = interval.get(key) ?? [name, 0, 0];
  if (counted > 0 || interval.size < SERIES_MAX) interval.set(key, [name, counted + count, summed + sum]);
}
