/** Reads the history of all partitions. It merges their histograms, because percentiles cannot be merged. */

import type { Engine } from "../engine/engine.ts";
import { partitionNumbers, runEverywhere, streamFrom, type Job } from "../engine/partition-jobs.ts";
import { selectorOf, type HistoryQuery } from "./history-query.ts";
import type { History, Reading } from "./history.ts";
import { Interval, NO_BUCKETS, type StoredInterval } from "./interval.ts";
import { SeriesReader } from "./series-reader.ts";
import { gridOf, startOf, type Grid, type Period } from "./tiers.ts";

/** The approximate number of values in one response of a partition. */
const CHUNK_VALUES = 5_000;

type Chunk = Array<readonly [at: number, interval: StoredInterval]>;
/** See `History.liveFrom`. `backlogs` has the current value of each selected backlog series. */
type Status = { readonly liveFrom: number; readonly backlogs: ReadonlyMap<string, number> };

export const STATUS: Job<HistoryQuery, Status> = { job: "history-status" };
export const INTERVALS: Job<{ readonly grid: Grid; readonly query: HistoryQuery }, Chunk> = {
  job: "history-intervals",
};

/** Yields the selected series of this partition, with one interval for each step of the grid. */
export async function* ownIntervals(
  history: History,
  grid: Grid,
  query: HistoryQuery,
): AsyncGenerator<Chunk, void, void> {
  const select = selectorOf(query);
  const steps = new Map<number, Interval>();
  await history.readInto(grid, {
    add: (intervalAt, { series, buckets }) => {
      const at = startOf(grid.stepMs, intervalAt);
      const step = steps.get(at) ?? new Interval();
      steps.set(at, step);
      for (const [index, [stored, count, sum]] of series.entries()) {
        const name = select(stored);
        if (name !== undefined) step.add(name, count, sum, buckets?.[index] ?? NO_BUCKETS);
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
export async function readEverywhere(
  engine: Engine,
  period: Period & { readonly storedOnly: boolean },
  query: HistoryQuery,
): Promise<Reading & Pick<Status, "backlogs">> {
  const statuses = await runEverywhere(engine, STATUS, query);
  const now = engine.now();
  const grid = gridOf(
    period,
    now,
    period.storedOnly ? Infinity : Math.max(...statuses.map(({ liveFrom }) => liveFrom)),
  );
  const chunks: Chunk[] = [];
  const readFrom = async (partition: number): Promise<void> => {
    for await (const chunk of streamFrom(engine, partition, INTERVALS, { grid, query })) chunks.push(chunk);
  };
  await Promise.all(partitionNumbers(engine).map(readFrom));
  const reader = new SeriesReader(grid.stepMs, (name) => name);
  const steps = Map.groupBy(chunks.flat(), ([at]) => at);
  for (const [at, parts] of [...steps].toSorted(([a], [b]) => a - b)) {
    let isFirst = true;
    for (const [, { series, buckets }] of parts) {
      // Each partition measures its own directory, so the total is the sum of their means.
      const values = series.map((value): (typeof series)[number] => {
        const [name, count, sum] = value;
        if (name[0] !== "disk-used") return value;
        const samples = Number(isFirst);
        isFirst = false;
        return [name, samples, Math.round(sum / count)];
      });
      reader.add(at, { series: values, buckets });
      await engine.pause();
    }
  }
  const backlogs = new Map<string, number>();
  for (const status of statuses)
    for (const [name, count] of status.backlogs) backlogs.set(name, (backlogs.get(name) ?? 0) + count);
  return {
    from: grid.from,
    to: Math.min(grid.end, now),
    now,
    stepMs: grid.stepMs,
    series: reader.finish(),
    backlogs,
  };
}
