import assert from "node:assert/strict";
import { test } from "node:test";

import { projectedCounts, toRates, chooseRateUnit, toRatios, bucketPoints } from "./intervals.ts";

const MINUTE = 60_000;
const [PER_SECOND, PER_MINUTE] = [{ ms: 1_000 }, { ms: MINUTE }];
const lasting = (ms) => ({ from: 0, to: ms, stepMs: MINUTE });

test("steady traffic has a steady rate, however little of the last interval has passed", () => {
  for (let seconds = 1; seconds <= 60; seconds++) {
    const rates = toRates(lasting(2 * MINUTE + seconds * 1_000), [120, 120, 2 * seconds], PER_SECOND);
    assert.deepEqual(
      rates.map((rate) => Number(rate.toFixed(9))),
      [2, 2, 2],
      `${seconds} s`,
    );
  }
});

test("a real drop and a burst in the last interval are visible, and a burst is not extrapolated", () => {
  assert.deepEqual(toRates(lasting(1.75 * MINUTE), [100, undefined], PER_MINUTE), [100, 25]);
  assert.deepEqual(toRates(lasting(MINUTE + 1), [undefined, 50], PER_MINUTE), [0, 50]);
  assert.deepEqual(projectedCounts(lasting(2 * MINUTE), [100, undefined]), [100, 0]);
});

test("points are added up by interval, and points outside the range are ignored", () => {
  const points = [
    [-MINUTE, 9],
    [0, 1],
    [0, 2],
    [2 * MINUTE, 4],
    [3 * MINUTE, 9],
  ];
  assert.deepEqual(bucketPoints(lasting(3 * MINUTE), points), [3, undefined, 4]);
});

test("a share is unknown without events", () => {
  assert.deepEqual(toRatios([1, undefined, undefined], [4, undefined, 2]), [0.25, undefined, 0]);
});

test("the unit of a rate is the shortest in which one event happens", () => {
  const units = [3_600, 3_599, 60, 59, 0].map((total) => chooseRateUnit(lasting(60 * MINUTE), total).name);
  assert.deepEqual(units, ["second", "minute", "minute", "hour", "hour"]);
});
