/**
 * Samples an engine's metrics into its history, and reads them back. Sampling adds no cost to calls, because it reads
 * counters that the meters already maintain.
 */

import {
  HOUR,
  withoutValues,
  type HistoryInfo,
  type HistorySeries,
  type ObjectInfo,
  type Release,
  type SeriesKind,
} from "@holdfast/protocol";

import type { Clock } from "../base/clock.ts";
import type { DiskUse } from "../base/disk-use.ts";
import type { Engine } from "../engine/engine.ts";
import type { HandlerMeter } from "../metrics/handler-meters.ts";
import { LatestDurations, type Durations } from "../metrics/latest-durations.ts";
import { FINE_MS, History, type Series } from "./history.ts";
import { releaseMarks } from "./release-marks.ts";
import { emptyAt, slowerSince } from "./trends.ts";

/** The interval between samples, in ms. */
const SAMPLE_MS = 60_000;
const QUEUES_MAX = 50;
/** The number of characters of a key or step name that are used to distinguish series. */
const NAME_LENGTH_MAX = 200;

export type HistorySources = {
  readonly clock: Pick<Clock, "after">;
  readonly disk: () => Pick<DiskUse, "freeBytes" | "usedBytes"> | undefined;
  readonly longestQueues: (most: number) => Promise<readonly ObjectInfo[]>;
  readonly onUnreadable?: (error: Error) => void;
};

export type HistoryQuery = {
  readonly lastMs: number;
  readonly kinds?: readonly SeriesKind[] | undefined;
  readonly service?: string | undefined;
  readonly key?: string | undefined;
};

type Totals = ReturnType<typeof totalsOf>;

export class EngineHistory {
  readonly #engine: Engine;
  readonly #sources: HistorySources;
  readonly #history: History;
  readonly #latest = new LatestDurations();
  readonly #totals = new Map<HandlerMeter, Totals>();
  /** The time of the last sample. Everything counted since then belongs to that sample's interval. */
  #sampledAt: number;
  #diskAt = -Infinity;
  #stop: (() => void) | undefined;

  constructor(engine: Engine, sources: HistorySources) {
    this.#engine = engine;
    this.#sources = sources;
    this.#history = new History(engine, sources.onUnreadable);
    this.#sampledAt = engine.now();
    // Start from the current totals, because earlier counts may already have been sampled.
    for (const meter of engine.meters.all()) this.#totals.set(meter, totalsOf(meter));
    engine.meters.takeSteps();
    this.#wait();
  }

  async read({ lastMs, kinds, service, key }: HistoryQuery): Promise<HistoryInfo> {
    this.#sample();
    const shortKey = key?.slice(0, NAME_LENGTH_MAX);
    const { series, ...range } = await this.#history.read(lastMs, ([kind, of, second]) => {
      if (service !== undefined && of !== service) return false;
      const isOfKey = shortKey === undefined || (kind === "queue" && second === shortKey);
      return isOfKey && (kinds?.includes(kind as SeriesKind) ?? true);
    });
    const releases = releaseMarks(this.#engine.tables).filter(
      (release) => release.at >= range.from && (service ?? release.service) === release.service,
    );
    return { ...range, releases, series: series.map((one) => seriesInfo(one, releases, range.stepMs)) };
  }

  /** Returns the most recent durations of handlers and steps in this process. */
  latestDurations(): readonly Durations[] {
    this.#sample();
    return this.#latest.all();
  }

  /** Call before the engine closes. */
  close(): void {
    if (this.#stop === undefined) return;
    this.#stop();
    this.#stop = undefined;
    this.#sample();
    this.#history.flush();
  }

  #wait(): void {
    const ms = SAMPLE_MS - (this.#engine.now() % SAMPLE_MS);
    let intervalAt = this.#engine.now();
    intervalAt -= intervalAt % FINE_MS;
    this.#stop = this.#sources.clock.after(ms, () => {
      this.#sample();
      if (this.#sampledAt >= intervalAt + FINE_MS) {
        this.#history.flush();
        // Ignore the error, because an unreadable store is reported separately.
        this.#sampleLevels().catch(() => undefined);
      }
      this.#wait();
    });
  }

  #sample(): void {
    const [history, at] = [this.#history, this.#sampledAt];
    const { meters } = this.#engine;
    this.#sampledAt = this.#engine.now();
    for (const meter of meters.all()) {
      const [before = NOTHING, now] = [this.#totals.get(meter), totalsOf(meter)];
      this.#totals.set(meter, now);
      const of = [meter.service, meter.handler];
      for (const kind of ["calls", "failed", "retries"] as const)
        history.add(at, [kind, ...of], now[kind] - before[kind]);
      history.add(at, ["duration", ...of], now.ended - before.ended, now.endedMs - before.endedMs);
      this.#latest.add({ service: meter.service, handler: meter.handler }, meter.latest.splice(0));
    }
    for (const { service, handler, step, count, ms, latest } of meters.takeSteps()) {
      const name = stepSeriesName(step);
      history.add(at, ["step", service, handler, name], count, ms);
      this.#latest.add({ service, handler, step: name }, latest);
    }
  }

  async #sampleLevels(): Promise<void> {
    const queues = await this.#sources.longestQueues(QUEUES_MAX);
    const [history, at, disk] = [this.#history, this.#sampledAt, this.#sources.disk()];
    for (const { service, key, scope = "", queued } of queues)
      history.add(at, ["queue", service, key.slice(0, NAME_LENGTH_MAX), scope], 1, queued);
    // Sample the disk only once an hour, so that an idle server rarely writes.
    if (disk === undefined || Math.floor(at / HOUR) === Math.floor(this.#diskAt / HOUR)) return;
    this.#diskAt = at;
    history.add(at, ["disk-free"], 1, disk.freeBytes);
    history.add(at, ["disk-used"], 1, disk.usedBytes);
  }
}

/** Returns the series name for a step's durations. For example, "mail 17" and "mail 18" share one series. */
export function stepSeriesName(step: string): string {
  return withoutValues(step.slice(0, NAME_LENGTH_MAX));
}

const NOTHING: Totals = { calls: 0, failed: 0, retries: 0, ended: 0, endedMs: 0 };

function totalsOf({ accepted, ended, attempts, steps, durations }: HandlerMeter) {
  const { counts, sum } = durations.read();
  return {
    calls: accepted,
    failed: ended.failed,
    retries: attempts.failed + attempts.lost + attempts.aborted + steps.retried,
    ended: counts.reduce((total, count) => total + count, 0),
    endedMs: sum * 1_000,
  };
}

function seriesInfo({ name, points }: Series, releases: readonly Release[], stepMs: number): HistorySeries {
  const [kind, service = "", second = "", third = ""] = name as readonly [SeriesKind, ...string[]];
  if (kind === "disk-used") return { kind, points };
  if (kind === "disk-free") {
    const at = emptyAt(points);
    return { kind, points, ...(at === undefined ? {} : { emptyAt: at }) };
  }
  if (kind === "queue")
    return { kind, service, key: second, ...(third === "" ? {} : { scope: third }), points };
  const series = { kind, service, handler: second, ...(kind === "step" ? { step: third } : {}), points };
  if (kind !== "step" && kind !== "duration") return series;
  const times = releases.flatMap((release) => (release.service === service ? [release.at] : []));
  const slower = slowerSince(points, times, stepMs);
  return slower === undefined ? series : { ...series, slower };
}
