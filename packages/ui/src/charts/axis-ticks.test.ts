import assert from "node:assert/strict";
import { test } from "node:test";

import { axisTicks } from "./axis-ticks.ts";
import { formatChartValue } from "./chart-spec.ts";

const labels = (quantity, values) =>
  axisTicks(quantity, values)
    .values.map((value) => formatChartValue({ quantity }, value))
    .join(", ");

test("ticks are round in the unit that is shown", () => {
  assert.equal(labels("count", []), "0, 1");
  assert.equal(labels("count", [0.3]), "0, 1");
  assert.equal(labels("count", [1_300]), "0, 500, 1K, 1.5K");
  assert.equal(labels("rate", [0.3]), "0, 0.1, 0.2, 0.3");
  assert.equal(labels("share", [0]), "0%, 1%");
  assert.equal(labels("share", [1]), "0%, 25%, 50%, 75%, 100%");
  assert.equal(labels("duration", [40_000, 100_000]), "0ms, 30s, 1m, 1m 30s, 2m");
  assert.equal(labels("bytes", [70 * 2 ** 30]), "0 bytes, 32 GiB, 64 GiB, 96 GiB");
});

test("a workflow of days does not flatten calls of milliseconds", () => {
  assert.equal(labels("duration", [30, 3 * 86_400_000]), "10ms, 10s, 1h, 10d");
});

test("two to five ascending ticks enclose values of any size", () => {
  for (const quantity of ["count", "rate", "duration", "bytes"]) {
    for (let max = 0.013; max < 1e11; max *= 1.7) {
      for (const min of [0, max / 1_000, max]) {
        const { values } = axisTicks(quantity, [min, max]);
        const what = `${quantity} from ${min} to ${max}: ${values}`;
        assert.ok(values.length >= 2 && values.length <= 5 && values.at(-1) >= max, what);
        assert.ok(
          values[0] <= Math.max(min, 0.1) &&
            values.every((value, index) => index === 0 || value > values[index - 1]),
          what,
        );
      }
    }
  }
});
