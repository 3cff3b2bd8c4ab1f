import assert from "node:assert/strict";
import { test } from "node:test";

import { DAY, HOUR, MINUTE } from "@holdfast/protocol";
import { seededRandom } from "@holdfast/testkit";

import { chooseTimeGrid } from "./metrics-resolution-tiers.ts";

const NOW = Date.parse("2030-01-31T12:34:56Z");

test("a period uses the finest round step that covers it within the requested number of points", () => {
  const cases = [
    [{ from: NOW - 15 * MINUTE }, 10_000, 91],
    [{ from: NOW - HOUR }, 10_000, 361],
    [{ from: NOW - 6 * HOUR }, 5 * MINUTE, 73],
    [{ from: NOW - DAY }, 5 * MINUTE, 289],
    [{ from: NOW - 30 * DAY }, HOUR, 721],
    [{ from: NOW - HOUR, points: 30 }, 3 * MINUTE, 21],
    [{ from: NOW - DAY, points: 30 }, HOUR, 25],
    [{ from: NOW - 7 * DAY, points: 30 }, 6 * HOUR, 29],
    [{ from: NOW - 2 * HOUR, to: NOW - 30 * MINUTE }, 5 * MINUTE, 19],
    [{ from: NOW - 3 * DAY, to: NOW - 3 * DAY + MINUTE }, HOUR, 1],
  ] as const;
  for (const [period, stepMs, count] of cases) {
    const grid = chooseTimeGrid(period, NOW, 0);
    assert.deepEqual([grid.stepMs, (grid.end - grid.from) / grid.stepMs], [stepMs, count]);
  }
});

test("a grid always contains its period and respects the number of points", () => {
  const random = seededRandom(1);
  for (let round = 0; round < 2_000; round++) {
    const now = NOW + Math.floor(random() * 60 * DAY);
    const from = now - Math.ceil((30 * DAY) ** random());
    const to = from + Math.ceil(random() * (now - from));
    const points = 1 + Math.ceil(500 ** random());
    const grid = chooseTimeGrid({ from, to, points }, now, now - random() * 2 * HOUR);
    assert.ok(grid.from <= from && grid.end >= to, `round ${round}`);
    assert.ok((grid.end - grid.from) / grid.stepMs <= points, `round ${round}`);
    assert.deepEqual([grid.from % grid.stepMs, grid.stepMs % grid.tier.stepMs], [0, 0]);
  }
});
