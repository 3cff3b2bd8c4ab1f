import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { explainAmbiguousDuration, formatDuration, parseDuration, parseLegacyDuration } from "./duration.ts";

const DURATIONS: ReadonlyArray<readonly [text: string, ms: number]> = [
  ["100ms", 100],
  ["60s", 60_000],
  ["60 sec", 60_000],
  ["1h30m", 5_400_000],
  ["1h 30m", 5_400_000],
  ["2 days 3 hours", 183_600_000],
  ["1.5d", 129_600_000],
  ["0.4ms", 0],
  ["1w", 604_800_000],
  ["  5m ", 300_000],
  ["1H", 3_600_000],
  ["1H30M", 5_400_000],
  ["1M30S", 90_000],
  ["1MIN", 60_000],
  ["5MS", 5],
  ["PT1M", 60_000],
  ["0s", 0],
  ["PT1H", 3_600_000],
  ["PT1H30M", 5_400_000],
  ["P1DT12H", 129_600_000],
  ["P2W", 1_209_600_000],
  ["PT0.25S", 250],
  ["pt5s", 5_000],
];

for (const [text, ms] of DURATIONS) {
  test(`parseDuration() reads "${text}"`, () => {
    assert.equal(parseDuration(text), ms);
  });
}

test("parseDuration() rejects everything else", () => {
  const wrong = [
    "",
    " ",
    "5",
    "-5s",
    "5 s x",
    "s",
    "1y",
    "2 months",
    "1h,30m",
    "1h 30",
    ".5s",
    "1..5s",
    "1e3s",
    "NaNs",
    "P",
    "PT",
    "P1DT",
    "P1Y",
    "P1M",
    "PT1.2.3S",
    "PT.S",
    "-PT1S",
    "PT1H1D",
    "99999999999999999w",
    `${"1h".repeat(60)}`,
  ];
  for (const text of wrong) assert.equal(parseDuration(text), undefined, text);
});

test("a unit that can mean months is rejected with both alternatives, but stored values keep their meaning", () => {
  for (const [text, storedMs, advice] of [
    ["1M", 60_000, /"1m" for minutes.*"30d"/],
    [" 3 M ", 180_000, /"3m" for minutes.*"90d"/],
    ["1.5M", 90_000, /"1.5m"/],
    ["1M 2d", 172_860_000, /"1M" can mean.*"1min"/],
    ["1m2w", 1_209_660_000, /"1m" can mean.*"1min"/],
  ] as const) {
    assert.equal(parseDuration(text), undefined, text);
    assert.equal(parseLegacyDuration(text), storedMs, text);
    assert.match(explainAmbiguousDuration(text) ?? "", advice);
  }
  for (const text of ["1m", "1H30M", "1M or so", 5]) assert.equal(explainAmbiguousDuration(text), undefined);
});

test("parseDuration() reads back what formatDuration() writes", async () => {
  await fc.assert(
    fc.property(fc.nat({ max: 2 ** 45 }), (ms) => {
      assert.equal(parseDuration(formatDuration(ms)), ms);
    }),
  );
});

test("parseDuration() terminates promptly on any string", async () => {
  await fc.assert(
    fc.property(
      fc.string({ unit: fc.constantFrom(..."0123456789.hmsPTdw ".split("")), maxLength: 200 }),
      (text) => {
        const ms = parseDuration(text);
        assert.ok(ms === undefined || (Number.isSafeInteger(ms) && ms >= 0));
      },
    ),
  );
});

test("formatDuration() uses the largest units, up to the requested number", () => {
  assert.equal(formatDuration(0), "0ms");
  assert.equal(formatDuration(5_400_000), "1h 30m");
  assert.equal(formatDuration(93_784_005), "1d 2h 3m 4s 5ms");
  assert.equal(formatDuration(93_784_005, 2), "1d 2h");
  assert.equal(formatDuration(86_400_005, 2), "1d");
  assert.equal(formatDuration(999, 1), "999ms");
});
