/**
 * Samples an engine's metrics into its history, and reads them back. Sampling adds almost no cost to calls, because it
 * reads counters that the meters already maintain.
 *
 * The first change of a meter starts a timer for the end of the current ten-second interval, and the sample at that time
 * assigns the counts to that interval. An idle server therefore wakes only every five minutes.
 */

import { type DocumentChange, releaseHistory, type Tables } from "@holdfast/engine";
import {
  type MetricsResponse,
  type MetricSeries,
  HoldfastError,
  HOUR,
  maskMessageValues,
  MINUTE,
  type ObjectInfo,
  type ReleaseMarker,
  type MetricSeriesKind,
} from "@holdfast/protocol";

import {
  type Clock,
  type DiskUsage,
  type DurationSeries,
  type HandlerMeter,
  LatestDurations,
  shape,
  DocumentCodec,
} from "../../../base/index.ts";
import { readDocument, type Engine, serveRemoteJob } from "../../../runtime/index.ts";
import {
  TIME_SERIES_JOB,
  localTimeSeries,
  readMergedMetrics,
  METRICS_HISTORY_STATUS_JOB,
} from "./merge-partition-metrics.ts";
import type { SeriesName } from "./metrics-interval.ts";
import {
  SERIES_NAME_LENGTH_MAX,
  historySeriesFilter,
  toApiSeries,
  type MetricsQuery,
} from "./metrics-query.ts";
import { LIVE_METRICS_TIER, intervalStart } from "./metrics-resolution-tiers.ts";
import { nameOfRelease } from "./release-health.ts";
import type { MetricSeriesSelector } from "./time-series-reader.ts";
import { FINE_TIER_STEP_MS, TimeSeriesStore } from "./time-series-store.ts";

// The time of the last stored backlog sample, from which the next process resumes sampling. The document exists only while
// there is a backlog, so an idle server does not write it.

const KEY = "history/backlog";
const MARK = new DocumentCodec({
  name: "history backlog mark",
  shape: shape.object<{ readonly at: number }>({ at: shape.number }),
});

/** Returns undefined if there was no backlog at the last flush. */
function readBacklogMark(tables: Tables): number | HoldfastError | undefined {
  const text = readDocument(tables, KEY);
  const mark = text === undefined ? undefined : MARK.tryRead(KEY, text);
  return mark instanceof HoldfastError ? mark : mark?.at;
}

/** Returns the changes that set the mark, or that remove it if `at` is undefined. An unreadable mark is left unchanged. */
function backlogMarkChanges(tables: Tables, at: number | undefined): DocumentChange[] {
  const stored = readBacklogMark(tables);
  if (stored === at || stored instanceof HoldfastError) return [];
  return [{ key: KEY, text: at === undefined ? undefined : MARK.write({ at }) }];
}

const QUEUES_MAX = 50;
/** The longest gap in the backlog samples that is filled. It bounds the work after an outage or a clock jump. */
const FILLED_MS_MAX = 15 * MINUTE;
/** The kinds that are sampled at most every five minutes, so that a finer step would only add gaps. */
const SLOW_KINDS: ReadonlySet<MetricSeriesKind> = new Set(["queue", "disk-free", "disk-used"]);

export type MetricsHistorySources = {
  readonly clock: Pick<Clock, "after">;
  readonly disk: () => Pick<DiskUsage, "freeBytes" | "usedBytes"> | undefined;
  readonly longestQueues: (limit: number) => Promise<readonly ObjectInfo[]>;
  readonly onUnreadable?: (error: Error) => void;
};

type Totals = ReturnType<typeof totalsOf>;

export class MetricsHistory {
  readonly #engine: Engine;
  readonly #sources: MetricsHistorySources;
  readonly #history: TimeSeriesStore;
  readonly #latest = new LatestDurations();
  readonly #totals = new Map<HandlerMeter, Totals>();
  /** Set if a meter has changed since the last sample. Everything counted since then belongs to the interval of `at`. */
  #changed: { readonly at: number; readonly stopTimer: () => void } | undefined;
  /** The time of the last backlog sample, which is the start of a ten-second interval. */
  #backlogAt: number;
  readonly #startedAt: number;
  readonly #closing = new AbortController();
  #diskAt = -Infinity;
  #stop: (() => void) | undefined;

  constructor(engine: Engine, sources: MetricsHistorySources) {
    this.#engine = engine;
    this.#sources = sources;
    this.#startedAt = engine.now();
    this.#history = new TimeSeriesStore(engine, sources.onUnreadable);
    // Nothing runs while no server is running, so the recovered backlog also applies to that time.
    const mark = readBacklogMark(engine.tables);
    if (mark instanceof HoldfastError) sources.onUnreadable?.(mark);
    this.#backlogAt = typeof mark === "number" ? mark : intervalStart(LIVE_METRICS_TIER.stepMs, engine.now());
    // Start from the current totals, because earlier counts may already have been sampled.
    for (const meter of engine.meters.parts()) {
      this.#totals.set(meter, totalsOf(meter));
      meter.recentDurations.take();
    }
    engine.meters.takeSteps();
    engine.meters.signal.listener = (at) => this.#beforeChange(at);
    this.#wait();
    const { signal } = this.#closing;
    serveRemoteJob(engine, signal, METRICS_HISTORY_STATUS_JOB, async (query) => {
      this.#sample();
      return {
        liveFrom: this.#history.liveFrom,
        backlogs: this.#currentBacklogs(historySeriesFilter(query)),
      };
    });
    serveRemoteJob(engine, signal, TIME_SERIES_JOB, ({ grid, query }) =>
      localTimeSeries(this.#history, grid, query),
    );
  }

  /** Reads the history of this partition, or of all partitions. */
  async read(query: MetricsQuery, scope: "own" | "all" = "own"): Promise<MetricsResponse> {
    this.#sample();
    const { kinds, service, key, points } = query;
    const period =
      "lastMs" in query ? { from: this.#engine.now() - query.lastMs } : { from: query.from, to: query.to };
    const storedOnly = key !== undefined || (kinds?.every((kind) => SLOW_KINDS.has(kind)) ?? false);
    const select = historySeriesFilter(query);
    const requested = { ...period, points, storedOnly };
    const isMerged = scope === "all" && this.#engine.partitions !== undefined;
    const {
      series: found,
      backlogs: merged,
      ...range
    } = isMerged
      ? await readMergedMetrics(this.#engine, requested, query)
      : { ...(await this.#history.read(requested, select)), backlogs: undefined };
    const backlogs = range.to < range.now ? undefined : (merged ?? this.#currentBacklogs(select));
    // A backlog that formed after the last sample has no points yet.
    const sampled = new Set(found.map(({ name }) => JSON.stringify(name)));
    for (const name of backlogs?.keys() ?? [])
      if (!sampled.has(name)) found.push({ name: JSON.parse(name) as SeriesName, points: [] });
    const end = range.to < range.now ? range.to : Infinity;
    const releases = releaseMarks(this.#engine.tables).filter(
      (release) =>
        release.at >= range.from && release.at < end && (service ?? release.service) === release.service,
    );
    const series: MetricSeries[] = [];
    for (const one of found) {
      const info = toApiSeries(one, releases, range);
      const isCurrent = info.kind === "backlog" && backlogs !== undefined;
      series.push(isCurrent ? { ...info, current: backlogs.get(JSON.stringify(one.name)) ?? 0 } : info);
      await this.#engine.pause();
    }
    return { ...range, startedAt: this.#startedAt, releases, series };
  }

  /** Returns the most recent durations of handlers and steps in this process. */
  latestDurations(): readonly DurationSeries[] {
    this.#sample();
    return this.#latest.all();
  }

  /** Call before the engine closes. */
  close(): void {
    if (this.#stop === undefined) return;
    this.#stop();
    this.#stop = undefined;
    this.#closing.abort();
    this.#engine.meters.signal.listener = undefined;
    this.#sample();
    this.#flush();
  }

  /** Stores the samples, except for those of the five-minute interval that starts at `keptAt`. */
  #flush(keptAt?: number): void {
    const { meters, tables } = this.#engine;
    const storedAt = keptAt === undefined ? this.#backlogAt : keptAt - LIVE_METRICS_TIER.stepMs;
    const hasBacklog = [...meters.parts()].some((meter) => meter.backlog() > 0);
    // The mark and the samples are in one record, so a crash cannot cause a sample to be stored twice.
    this.#history.flush(keptAt, backlogMarkChanges(tables, hasBacklog ? storedAt : undefined));
  }

  /** Returns the current value of each selected backlog series that is not zero, by its name in JSON. */
  #currentBacklogs(select: MetricSeriesSelector): ReadonlyMap<string, number> {
    const backlogs = new Map<string, number>();
    for (const meter of this.#engine.meters.parts()) {
      const name = select(["backlog", meter.service, meter.handler]);
      if (name === undefined || meter.backlog() === 0) continue;
      const key = JSON.stringify(name);
      backlogs.set(key, (backlogs.get(key) ?? 0) + meter.backlog());
    }
    return backlogs;
  }

  #wait(): void {
    const startedIn = intervalStart(FINE_TIER_STEP_MS, this.#engine.now());
    this.#stop = this.#sources.clock.after(
      FINE_TIER_STEP_MS - (this.#engine.now() % FINE_TIER_STEP_MS),
      () => {
        this.#sample();
        const intervalAt = intervalStart(FINE_TIER_STEP_MS, this.#engine.now());
        // The timer can fire just before the interval ends, because the wall clock and the monotonic clock drift apart.
        if (intervalAt !== startedIn) {
          this.#flush(intervalAt);
          // Ignore the error, because an unreadable store is reported separately.
          this.#sampleLevels().catch(() => undefined);
        }
        this.#wait();
      },
    );
  }

  /** Runs before the first change of a meter in a ten-second interval. `changeAt` is 0 if the time is unknown. */
  #beforeChange(changeAt: number): void {
    // If the timer of the previous interval is late, complete that interval first.
    if (this.#changed === undefined) this.#sampleBacklog();
    else this.#sample();
    const at = this.#engine.now();
    const stopTimer = this.#sources.clock.after(
      LIVE_METRICS_TIER.stepMs - (at % LIVE_METRICS_TIER.stepMs),
      () => this.#sample(),
    );
    this.#changed = { at, stopTimer };
    // Records can be ahead of a clock that was set back. They must not cause one sample each.
    this.#engine.meters.signal.mutedUntil =
      intervalStart(LIVE_METRICS_TIER.stepMs, Math.max(at, changeAt)) + LIVE_METRICS_TIER.stepMs;
  }

  #sample(): void {
    const [history, at] = [this.#history, this.#changed?.at ?? this.#engine.now()];
    const { meters } = this.#engine;
    this.#changed?.stopTimer();
    this.#changed = undefined;
    meters.signal.mutedUntil = 0;
    for (const meter of meters.parts()) {
      const [before = NOTHING, now] = [this.#totals.get(meter), totalsOf(meter)];
      this.#totals.set(meter, now);
      const of = [meter.service, meter.handler];
      for (const kind of ["calls", "failed", "retries"] as const)
        history.add(at, [kind, ...of], now[kind] - before[kind]);
      const buckets = meter.recentDurations.take();
      history.add(at, ["duration", ...of], now.ended - before.ended, now.endedMs - before.endedMs, buckets);
      this.#latest.add({ service: meter.service, handler: meter.handler }, meter.latest.splice(0));
    }
    for (const { service, handler, step, count, ms, latest } of meters.takeSteps()) {
      const name = stepMetricName(step);
      history.add(at, ["step", service, handler, name], count, ms);
      this.#latest.add({ service, handler, step: name }, latest);
    }
    this.#sampleBacklog();
  }

  /**
   * Adds a sample for each ten-second interval that has started since the last one. The current backlog applies to all of
   * them, because a change would have caused a sample.
   */
  #sampleBacklog(): void {
    const [previous, last] = [this.#backlogAt, intervalStart(LIVE_METRICS_TIER.stepMs, this.#engine.now())];
    // If the clock was set back, skip the times that already have a sample, unless that would stop sampling for long.
    if (last <= previous && previous - last <= FILLED_MS_MAX) return;
    this.#backlogAt = last;
    const waiting = [...this.#engine.meters.parts()].filter((meter) => meter.backlog() > 0);
    for (
      let at = Math.max(previous + LIVE_METRICS_TIER.stepMs, last - FILLED_MS_MAX);
      at <= last;
      at += LIVE_METRICS_TIER.stepMs
    )
      for (const meter of waiting)
        this.#history.add(at, ["backlog", meter.service, meter.handler], 1, meter.backlog());
  }

  async #sampleLevels(): Promise<void> {
    const at = this.#engine.now();
    const queues = await this.#sources.longestQueues(QUEUES_MAX);
    const [history, disk] = [this.#history, this.#sources.disk()];
    for (const { service, key, scope = "", queued } of queues)
      history.add(at, ["queue", service, key.slice(0, SERIES_NAME_LENGTH_MAX), scope], 1, queued);
    // Sample the disk only once an hour, so that an idle server rarely writes.
    if (disk === undefined || Math.floor(at / HOUR) === Math.floor(this.#diskAt / HOUR)) return;
    this.#diskAt = at;
    history.add(at, ["disk-free"], 1, disk.freeBytes);
    history.add(at, ["disk-used"], 1, disk.usedBytes);
  }
}

/** Returns the series name for a step's durations. For example, "mail 17" and "mail 18" share one series. */
export function stepMetricName(step: string): string {
  return maskMessageValues(step.slice(0, SERIES_NAME_LENGTH_MAX));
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

// The times at which services changed their release, for the charts.

/**
 * The key of a document in which release 0.3 stored sampled release times. It is no longer written, but is still read
 * because its times are more accurate than reconstructed ones.
 */
const SAMPLED_KEY = "history/releases";

const sampledDocument = new DocumentCodec<{ readonly marks: ReadonlyArray<Omit<ReleaseMarker, "name">> }>({
  name: "list of release times",
  shape: shape.object({
    marks: shape.array(shape.object({ at: shape.number, service: shape.string, deployment: shape.string })),
  }),
  upgrades: [(marks: unknown) => ({ marks })],
});

/** Returns the release changes, oldest first. */
function releaseMarks(tables: Tables): readonly ReleaseMarker[] {
  const read = sampledDocument.tryRead(SAMPLED_KEY, readDocument(tables, SAMPLED_KEY) ?? "[]");
  // If the document is unreadable, fall back to the reconstructed times.
  const sampled = read instanceof HoldfastError ? [] : read.marks;
  const hasSampled = new Set(sampled.map(({ service }) => service));
  const marks: ReleaseMarker[] = sampled.map(({ at, service, deployment }) => {
    const release = releaseHistory(tables, service)?.releases.findLast(
      (each) => each.deployment === deployment && each.registeredAt <= at,
    );
    return { at, service, deployment, ...(release && { name: nameOfRelease(release) }) };
  });
  for (const service of tables.services.keys()) {
    const { releases = [], changes = [] } = releaseHistory(tables, service) ?? {};
    for (const { at, release: number, cause } of changes) {
      const release = releases.find((each) => each.number === number);
      if (release === undefined || (cause === "reconstructed" && hasSampled.has(service))) continue;
      marks.push({ at, service, deployment: release.deployment, name: nameOfRelease(release) });
    }
  }
  return marks.toSorted((a, b) => a.at - b.at);
}
