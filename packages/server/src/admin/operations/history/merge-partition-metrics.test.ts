import assert from "node:assert/strict";
import { it } from "node:test";

import { DurationBuckets } from "../../../base/metrics/duration-buckets.ts";
import { mergeMetricsIntervals } from "./merge-partition-metrics.ts";

const merge = (...all) => mergeMetricsIntervals({ pause: () => undefined }, { stepMs: 10 }, all);

it("sums the latest disk use of each partition, even if they measure it in different steps", async () => {
  const used = (at: number, count: number, sum: number) => [at, { series: [[["disk-used"], count, sum]] }];
  const [{ points }] = await merge(
    [used(0, 1, 90), used(10, 2, 200), used(30, 1, 110)],
    [used(10, 1, 5), used(20, 1, 7)],
    [],
  );
  assert.deepEqual(points, [
    [10, 1, 105],
    [20, 1, 107],
    [30, 1, 117],
  ]);
});

it("computes percentiles from the calls of all partitions", async () => {
  const calls = (...durations: number[]) => {
    const buckets = new DurationBuckets();
    for (const ms of durations) buckets.add(ms);
    const sum = durations.reduce((a, b) => a + b);
    return [0, { series: [[["duration"], durations.length, sum]], buckets: [buckets.take()] }];
  };
  const [merged] = await merge([calls(10, 10, 10)], [calls(5_000)]);
  assert.ok(merged.overall.p50 < 20 && merged.overall.p99 > 2_500);
  assert.deepEqual([merged], await merge([calls(10, 10, 10, 5_000)]));
});
