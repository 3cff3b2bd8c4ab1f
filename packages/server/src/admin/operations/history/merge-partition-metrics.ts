/** Reads the history of all partitions. It merges their histograms, because percentiles cannot be merged. */

import type { MetricPoint } from "@holdfast/protocol";

import {
  type Engine,
  type PartitionJob,
  partitionNumbers,
  broadcastJob,
  streamRemoteJob,
} from "../../../runtime/index.ts";
import { MetricsInterval, EMPTY_HISTOGRAM, type StoredMetricsInterval } from "./metrics-interval.ts";
import { historySeriesFilter, type MetricsQuery } from "./metrics-query.ts";
import {
  chooseTimeGrid,
  intervalStart,
  type MetricsTimeGrid,
  type MetricsTimeRange,
} from "./metrics-resolution-tiers.ts";
import { TimeSeriesReader, type QueriedSeries } from "./time-series-reader.ts";
import type { TimeSeriesStore, TimeSeriesQueryResult } from "./time-series-store.ts";

/** The approximate number of values in one response of a partition. */
const CHUNK_VALUES = 5_000;
const DISK_USED = "disk-used";

type Chunk = Array<readonly [at: number, interval: StoredMetricsInterval]>;
/** See `TimeSeriesStore.liveFrom`. `backlogs` has the current value of each selected backlog series. */
type Status = { readonly liveFrom: number; readonly backlogs: ReadonlyMap<string, number> };

export const METRICS_HISTORY_STATUS_JOB: PartitionJob<MetricsQuery, Status> = { job: "history-status" };
export const TIME_SERIES_JOB: PartitionJob<
  { readonly grid: MetricsTimeGrid; readonly query: MetricsQuery },
  Chunk
> = {
  job: "history-intervals",
};

/** Yields the selected series of this partition, with one interval for each step of the grid. */
export async function* localTimeSeries(
  history: TimeSeriesStore,
  grid: MetricsTimeGrid,
  query: MetricsQuery,
): AsyncGenerator<Chunk, void, void> {
  const select = historySeriesFilter(query);
  const steps = new Map<number, MetricsInterval>();
  await history.readInto(grid, {
    add: (intervalAt, { series, buckets }) => {
      const at = intervalStart(grid.stepMs, intervalAt);
      const step = steps.get(at) ?? new MetricsInterval();
      steps.set(at, step);
      for (const [index, [stored, count, sum]] of series.entries()) {
        const name = select(stored);
        if (name !== undefined) step.add(name, count, sum, buckets?.[index] ?? EMPTY_HISTOGRAM);
      }
    },
  });
  let [chunk, values] = [[] as Chunk, 0];
  for (const [at, step] of steps) {
    const stored = step.stored();
    chunk.push([at, stored]);
    values += stored.series.length;
    if (values < CHUNK_VALUES) continue;
    yield chunk;
    [chunk, values] = [[], 0];
  }
  yield chunk;
}

/** Rejects if a partition is unavailable, because a chart without its calls would look like a drop in traffic. */
export async function readMergedMetrics(
  engine: Engine,
  period: MetricsTimeRange & { readonly storedOnly: boolean },
  query: MetricsQuery,
): Promise<TimeSeriesQueryResult & Pick<Status, "backlogs">> {
  const statuses = await broadcastJob(engine, METRICS_HISTORY_STATUS_JOB, query);
  const now = engine.now();
  const grid = chooseTimeGrid(
    period,
    now,
    period.storedOnly ? Infinity : Math.max(...statuses.map(({ liveFrom }) => liveFrom)),
  );
  const readFrom = async (partition: number): Promise<Chunk> => {
    const chunks: Chunk[] = [];
    for await (const chunk of streamRemoteJob(engine, partition, TIME_SERIES_JOB, { grid, query }))
      chunks.push(chunk);
    return chunks.flat();
  };
  const all = await Promise.all(partitionNumbers(engine).map(readFrom));
  const series = await mergeMetricsIntervals(engine, grid, all);
  const backlogs = new Map<string, number>();
  for (const status of statuses)
    for (const [name, count] of status.backlogs) backlogs.set(name, (backlogs.get(name) ?? 0) + count);
  return {
    from: grid.from,
    to: Math.min(grid.end, now),
    now,
    stepMs: grid.stepMs,
    series,
    backlogs,
  };
}

export async function mergeMetricsIntervals(
  engine: Pick<Engine, "pause">,
  { stepMs }: Pick<MetricsTimeGrid, "stepMs">,
  all: readonly Chunk[],
): Promise<QueriedSeries[]> {
  const reader = new TimeSeriesReader(stepMs, (name) => (name[0] === DISK_USED ? undefined : name));
  const steps = Map.groupBy(
    all.flatMap((own, partition) => own.map(([at, interval]) => ({ at, interval, partition }))),
    ({ at }) => at,
  );
  // Each partition measures its own directory, and they do not always do so in the same step. The total is therefore the
  // sum of their latest values. It is unknown until each partition that has a value in the period has had its first one.
  const measuring = all.filter((own) => own.some(([, interval]) => diskUsedIn(interval) !== undefined));
  const latest = new Map<number, number>();
  const points: MetricPoint[] = [];
  for (const [at, parts] of [...steps].toSorted(([a], [b]) => a - b)) {
    let isMeasured = false;
    for (const { interval, partition } of parts) {
      reader.add(at, interval);
      const used = diskUsedIn(interval);
      if (used !== undefined) latest.set(partition, used);
      isMeasured ||= used !== undefined;
      await engine.pause();
    }
    if (isMeasured && latest.size === measuring.length)
      points.push([at, 1, [...latest.values()].reduce((sum, used) => sum + used)]);
  }
  return [...reader.finish(), ...(points.length > 0 ? [{ name: [DISK_USED], points }] : [])];
}

function diskUsedIn({ series }: StoredMetricsInterval): number | undefined {
  const value = series.find(([name]) => name[0] === DISK_USED);
  return value && Math.round(value[2] / value[1]);
}
