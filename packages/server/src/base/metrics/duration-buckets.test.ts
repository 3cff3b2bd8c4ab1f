import assert from "node:assert/strict";
import { test } from "node:test";

import { DAY } from "@holdfast/protocol";
import { seededRandom } from "@holdfast/testkit";

import { DurationBuckets, mergeBuckets, bucketPercentile, type HistogramBins } from "./duration-buckets.ts";

function bucketsOf(values: readonly number[]): HistogramBins {
  const buckets = new DurationBuckets();
  for (const ms of values) buckets.add(ms);
  return buckets.take();
}

test("durations map to fixed buckets, which stored history depends on", () => {
  assert.deepEqual(bucketsOf([]), []);
  assert.deepEqual(bucketsOf([0, 1, 1]), [0, 1, 2]);
  assert.deepEqual(bucketsOf([60, 40, 40]), [40, 2, 0, 0, 0, 1]);
  assert.deepEqual(bucketsOf([10_000 * DAY]), [255, 1]);
  const medians = [0, 1, 40, 60].map((ms) => bucketPercentile(bucketsOf([ms]), 50));
  assert.deepEqual(medians, [0, 1, 41.14, 60.24]);
});

test("merged histograms equal the histogram of all values, and percentiles are within 5%", () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = seededRandom(seed);
    const [low, high] = [random(), random()].map((share) => share * Math.log(365 * DAY));
    const values = Array.from({ length: 1 + Math.floor(random() * 400) }, () =>
      Math.floor(Math.exp(low + random() * (high - low)) - random()),
    );
    const parts: number[][] = [[], [], [], []];
    for (const ms of values) parts[Math.floor(random() * parts.length)].push(ms);
    const merged = parts.map(bucketsOf).reduce(mergeBuckets);
    assert.deepEqual(merged, bucketsOf(values), `seed ${seed}`);
    const sorted = values.toSorted((a, b) => a - b);
    for (const percent of [50, 99]) {
      const exact = sorted[Math.ceil((sorted.length * percent) / 100) - 1];
      const estimate = bucketPercentile(merged, percent);
      assert.ok(Math.abs(estimate - exact) <= 0.05 * exact, `seed ${seed}: ${estimate} for ${exact}`);
    }
  }
});
