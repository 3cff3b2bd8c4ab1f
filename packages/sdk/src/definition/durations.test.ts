import assert from "node:assert/strict";
import { test } from "node:test";

import type { Duration } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import {
  DURATION_MS_MAX,
  toEpochMs,
  parseRetryIntervalMs,
  toMilliseconds,
  remainingWaitMs,
} from "./durations.ts";

const NOW = Date.parse("2027-01-15T08:00:00Z");

const WAITS: ReadonlyArray<readonly [wait: unknown, ms: number]> = [
  ["30s", 30_000],
  ["1h 30m", 5_400_000],
  ["-5000ms", 0],
  ["-PT5S", 0],
  ["+5s", 5_000],
  [".5s", 500],
  ["1.5s", 1_500],
  ["2.s", 2_000],
  ["1e3ms", 1_000],
  ["1e-7ms", 1],
  [`${1e21}ms`, DURATION_MS_MAX],
  [500, 500],
  [0.5, 1],
  [-1_500, 0],
  [Number.POSITIVE_INFINITY, DURATION_MS_MAX],
  [new Date(NOW + 5_000), 5_000],
  [new Date(NOW - 5_000), 0],
];

for (const [wait, ms] of WAITS) {
  test(`a wait of ${String(wait)} takes ${ms} ms`, () => {
    assert.equal(remainingWaitMs(wait as Duration, "ctx.sleep", NOW), ms);
  });
}

test("an invalid wait is rejected with the option name and a valid example", () => {
  const none = [undefined, null, "", "5", "soon", "5 apples", `${Number.NaN}ms`, Number.NaN, {}, [], true];
  for (const wait of [...none, new Date(Number.NaN), Object.create(null), Symbol("5s")]) {
    assert.throws(
      () => remainingWaitMs(wait as Duration, "delay", NOW),
      (error) =>
        error instanceof UsageError && /^delay: .* is not a duration\. Use .*"30s"/.test(error.message),
    );
  }
});

test("an instant is a Date, an ISO string that is independent of the local time zone, or milliseconds", () => {
  for (const moment of [
    new Date(NOW),
    NOW,
    "2027-01-15T08:00:00Z",
    "2027-01-15T08:00:00.000Z",
    " 2027-01-15T10:00+02:00 ",
  ])
    assert.equal(toEpochMs(moment, "ctx.sleepUntil"), NOW);
  assert.equal(toEpochMs("2027-01-15", "ctx.sleepUntil"), Date.parse("2027-01-15T00:00:00Z"));
  const none = [
    "2027-01-15T08:00:00",
    "2027-02-30",
    "01/02/2027",
    "3d",
    "",
    undefined,
    null,
    {},
    [],
    true,
    Number.NaN,
  ];
  for (const moment of [...none, new Date(Number.NaN), "2027-01-15T25:00Z"])
    assert.throws(
      () => toEpochMs(moment, "ctx.sleepUntil"),
      /^UsageError: ctx\.sleepUntil: .* is not a valid time\. Pass a Date/,
    );
});

test("an option requires a unit, a retry interval does not, and neither may be negative", () => {
  assert.equal(toMilliseconds("1.5s", "timeout"), 1_500);
  assert.equal(toMilliseconds(undefined, "timeout"), undefined);
  assert.equal(parseRetryIntervalMs(250.5 as never, "retry.initial"), 251);
  assert.equal(parseRetryIntervalMs("2s", "retry.initial"), 2_000);
  assert.throws(
    () => toMilliseconds(30 as never, "journalRetention"),
    /^UsageError: journalRetention: 30 is not/,
  );
  assert.throws(() => toMilliseconds("-1d", "journalRetention"), UsageError);
  assert.throws(() => parseRetryIntervalMs(-1 as never, "retry.initial"), UsageError);
  assert.throws(() => parseRetryIntervalMs(Number.NaN as never, "retry.initial"), UsageError);
});
