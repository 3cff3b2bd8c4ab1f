import assert from "node:assert/strict";
import { describe, it } from "node:test";

import * as fc from "fast-check";

import { Histogram } from "./histogram.ts";

/** A bucket spans 1/64 of a power of two, and a percentile is reported as the midpoint of its bucket. */
const ERROR_MAX = 1 / 64;

function histogramOf(values: readonly number[]): Histogram {
  const histogram = new Histogram();
  for (const value of values) histogram.record(value);
  return histogram;
}

describe("a histogram", () => {
  it("returns percentiles close to the exact ones", async () => {
    const durations = fc.array(fc.integer({ min: 0, max: 2 ** 41 }), { minLength: 1, maxLength: 300 });
    const shares = fc.constantFrom(0, 0.25, 0.5, 0.9, 0.99, 0.999, 1);
    await fc.assert(
      fc.property(durations, shares, (values, share) => {
        const sorted = values.toSorted((a, b) => a - b);
        const exact = sorted[Math.max(1, Math.ceil(share * sorted.length)) - 1] ?? 0;
        const shown = histogramOf(values).percentile(share);
        assert.ok(Math.abs(shown - exact) <= exact * ERROR_MAX + 1, `${shown} for ${exact}`);
      }),
    );
  });

  it("reports the exact maximum and count", () => {
    const histogram = histogramOf([5, 123_456_789, 7]);
    assert.equal(histogram.max, 123_456_789);
    assert.equal(histogram.percentile(1), 123_456_789);
    assert.equal(histogram.total, 3);
  });

  it("returns 0 when it is empty", () => {
    assert.equal(new Histogram().percentile(0.5), 0);
  });

  it("clamps out-of-range values", () => {
    const histogram = histogramOf([-1, 2 ** 50]);
    assert.equal(histogram.total, 2);
    assert.equal(histogram.percentile(0), 0);
    assert.equal(histogram.max, 2 ** 50);
  });

  it("survives a round trip through its counts", () => {
    const first = histogramOf([10, 1_000, 1_000_000]);
    const copy = Histogram.of(first.counts(), first.max);
    assert.deepEqual(copy.counts(), first.counts());
  });
});
