/**
 * A small, bounded time-series store, with ten-second resolution for an hour, five-minute resolution for a day and hourly
 * resolution for a month.
 *
 * Each five-minute and hourly interval is stored as an engine document, so it is included in backups and survives a
 * failover. A crash loses the values added since the last `flush`. Every restart loses the ten-second intervals.
 */

import { documentRowKey, type DocumentChange } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { HistogramBins } from "../../../base/index.ts";
import { readDocument, type EngineAccess, submitDocuments } from "../../../runtime/index.ts";
import {
  MetricsInterval,
  METRICS_INTERVAL_DOCUMENT,
  EMPTY_HISTOGRAM,
  type SeriesName,
  type StoredMetricsInterval,
} from "./metrics-interval.ts";
import {
  chooseTimeGrid,
  COARSE_METRICS_TIER,
  FINE_METRICS_TIER,
  intervalStart,
  LIVE_METRICS_TIER,
  type MetricsTimeRange,
  type MetricsTier,
  type MetricsTimeGrid,
} from "./metrics-resolution-tiers.ts";
import { TimeSeriesReader, type MetricSeriesSelector, type QueriedSeries } from "./time-series-reader.ts";

// The intervals of the live tier. They exist only in memory.

class LiveIntervals {
  /** JSON by start time, which takes a fraction of the memory of the objects. */
  readonly #closed = new Map<number, string>();
  #open: { readonly at: number; readonly interval: MetricsInterval } | undefined;

  /** Returns the interval that starts at `at`, for adding values. */
  open(at: number): MetricsInterval {
    if (this.#open?.at === at) return this.#open.interval;
    if (this.#open !== undefined)
      this.#closed.set(this.#open.at, JSON.stringify(this.#open.interval.stored()));
    const interval = new MetricsInterval().merge(this.get(at) ?? { series: [] });
    this.#closed.delete(at);
    this.#open = { at, interval };
    // The map is in order of time, unless the clock was set back. The distance is absolute to cover that case.
    for (const oldest of this.#closed.keys()) {
      if (Math.abs(at - oldest) <= LIVE_METRICS_TIER.keptMs) break;
      this.#closed.delete(oldest);
    }
    return interval;
  }

  get(at: number): StoredMetricsInterval | undefined {
    if (this.#open?.at === at) return this.#open.interval.stored();
    const text = this.#closed.get(at);
    return text === undefined ? undefined : (JSON.parse(text) as StoredMetricsInterval);
  }
}

export const FINE_TIER_STEP_MS: number = FINE_METRICS_TIER.stepMs;
/** The number of expired documents that one flush removes. */
const REMOVED_AT_ONCE = 50;
/** The width to which times are padded in keys, so that the keys sort by time. */
const TIME_DIGITS = 16;

export type TimeSeriesEngineAccess = Pick<EngineAccess, "tables" | "now" | "submit" | "pause">;

export type TimeSeriesQueryResult = {
  readonly from: number;
  readonly to: number;
  readonly now: number;
  readonly stepMs: number;
  readonly series: QueriedSeries[];
};

export class TimeSeriesStore {
  readonly #engine: TimeSeriesEngineAccess;
  readonly #onUnreadable: (error: HoldfastError) => void;
  readonly #reported = new Set<string>();
  readonly #live = new LiveIntervals();
  /** The end of the values that earlier processes stored. The live tier lacks those values. */
  readonly liveFrom: number;
  /** The values that are not stored yet, by the start of their five-minute interval. */
  readonly #pending = new Map<number, MetricsInterval>();

  /**
   * `onUnreadable` is called once for each stored interval that cannot be read. That interval is a gap in the charts until
   * it expires.
   */
  constructor(engine: TimeSeriesEngineAccess, onUnreadable: (error: HoldfastError) => void = () => {}) {
    this.#engine = engine;
    this.#onUnreadable = onUnreadable;
    const now = engine.now();
    const from = intervalStart(FINE_TIER_STEP_MS, Math.max(0, now - LIVE_METRICS_TIER.keptMs));
    const last = this.#stored(
      FINE_METRICS_TIER,
      from,
      now + 1,
      LIVE_METRICS_TIER.keptMs / FINE_TIER_STEP_MS + 1,
    ).at(-1);
    this.liveFrom = last === undefined ? 0 : Math.min(now, last.at + FINE_TIER_STEP_MS);
  }

  /** Adds `count` values with the given sum to the intervals that contain `at`. It does not submit records. */
  add(at: number, name: SeriesName, count: number, sum = 0, buckets: HistogramBins = EMPTY_HISTOGRAM): void {
    if (count === 0) return;
    const start = intervalStart(FINE_TIER_STEP_MS, at);
    let pending = this.#pending.get(start);
    if (pending === undefined) this.#pending.set(start, (pending = new MetricsInterval()));
    pending.add(name, count, Math.round(sum), buckets);
    this.#live.open(intervalStart(LIVE_METRICS_TIER.stepMs, at)).add(name, count, Math.round(sum), buckets);
  }

  /**
   * Writes the pending values, except for the interval that starts at `keptAt`, and removes expired intervals. If the engine
   * rejects the write, the charts have a gap. `others` are written in the same record.
   */
  flush(keptAt?: number, others: readonly DocumentChange[] = []): void {
    const flushed = [...this.#pending].filter(([at]) => at !== keptAt);
    for (const [at] of flushed) this.#pending.delete(at);
    // Submit one record. The engine can hold a record, and a second one would then overwrite the same hourly document.
    const changes =
      flushed.length === 0
        ? []
        : [FINE_METRICS_TIER, COARSE_METRICS_TIER].flatMap((tier) => this.#changesOf(tier, flushed));
    changes.push(...others);
    if (changes.length > 0) submitDocuments(this.#engine, changes);
  }

  /** Returns the selected series. With `storedOnly`, the step is at least five minutes. Yields to other work while reading. */
  async read(
    period: MetricsTimeRange & { readonly storedOnly?: boolean },
    select: MetricSeriesSelector,
  ): Promise<TimeSeriesQueryResult> {
    const now = this.#engine.now();
    const grid = chooseTimeGrid(period, now, period.storedOnly === true ? Infinity : this.liveFrom);
    const reader = new TimeSeriesReader(grid.stepMs, select);
    await this.readInto(grid, reader);
    return {
      from: grid.from,
      to: Math.min(grid.end, now),
      now,
      stepMs: grid.stepMs,
      series: reader.finish(),
    };
  }

  readInto(grid: MetricsTimeGrid, reader: Pick<TimeSeriesReader, "add">): Promise<void> {
    return grid.tier.name === LIVE_METRICS_TIER.name
      ? this.#readLive(grid, reader)
      : this.#readStored(grid, reader);
  }

  async #readLive({ from, end }: MetricsTimeGrid, reader: Pick<TimeSeriesReader, "add">): Promise<void> {
    for (let at = from; at < end; at += LIVE_METRICS_TIER.stepMs) {
      const interval = this.#live.get(at);
      if (interval === undefined) continue;
      reader.add(at, interval);
      await this.#engine.pause();
    }
  }

  async #readStored(
    { tier, from, end }: MetricsTimeGrid,
    reader: Pick<TimeSeriesReader, "add">,
  ): Promise<void> {
    // Read the last document and the pending values without a pause, because a flush moves values between them.
    for (let next = from; ; await this.#engine.pause()) {
      const [first, second] = this.#stored(tier, next, end, 2);
      const interval = first && this.#intervalIn(this.#keyOf(tier, first.at), first.text);
      if (first !== undefined && interval !== undefined) reader.add(first.at, interval);
      if (second === undefined) break;
      next = second.at;
    }
    for (const [at, pending] of this.#pending) if (at >= from && at < end) reader.add(at, pending.stored());
  }

  #intervalIn(key: string, text: string): StoredMetricsInterval | undefined {
    const interval = METRICS_INTERVAL_DOCUMENT.tryRead(key, text);
    if (!(interval instanceof HoldfastError)) return interval;
    if (!this.#reported.has(key)) this.#onUnreadable(interval);
    this.#reported.add(key);
    return undefined;
  }

  /** Returns the changes that add `flushed` to the documents of a tier and remove its expired documents. */
  #changesOf(
    tier: MetricsTier,
    flushed: ReadonlyArray<readonly [at: number, values: MetricsInterval]>,
  ): DocumentChange[] {
    const keptFrom = Math.max(0, Math.max(...flushed.map(([at]) => at)) - tier.keptMs - tier.stepMs);
    const changes = this.#stored(tier, 0, keptFrom, REMOVED_AT_ONCE).map(({ at }): DocumentChange => ({
      key: this.#keyOf(tier, at),
      text: undefined,
    }));
    for (const [start, parts] of Map.groupBy(flushed, ([at]) => intervalStart(tier.stepMs, at))) {
      if (start < keptFrom) continue;
      const key = this.#keyOf(tier, start);
      const text = readDocument(this.#engine.tables, key);
      const stored = text === undefined ? { series: [] } : this.#intervalIn(key, text);
      if (stored === undefined) continue;
      const merged = new MetricsInterval().merge(stored);
      for (const [, values] of parts) merged.merge(values.stored());
      changes.push({ key, text: METRICS_INTERVAL_DOCUMENT.write(merged.stored()) });
    }
    return changes;
  }

  #stored(tier: MetricsTier, from: number, to: number, limit: number): Array<{ at: number; text: string }> {
    const [first, end] = [documentRowKey(this.#keyOf(tier, from)), documentRowKey(this.#keyOf(tier, to))];
    const rows = this.#engine.tables.documents.scan(first, end, limit);
    return rows.map(([key, { text }]) => ({ at: Number(key.slice(-TIME_DIGITS)), text }));
  }

  #keyOf(tier: MetricsTier, at: number): string {
    return `history/engine/${tier.name}/${String(at).padStart(TIME_DIGITS, "0")}`;
  }
}
