import assert from "node:assert/strict";
import { test } from "node:test";

import { formatAge, formatElapsed, formatTime } from "./format-time.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

test("a duration has at most two units and is rounded down", () => {
  const shown = [-5, 0, 118, 1_290, 2_000, 48_900, 90 * MINUTE - 1, 2 * HOUR, 52 * HOUR + MINUTE].map(
    formatElapsed,
  );
  const expected = ["0ms", "0ms", "118ms", "1.2s", "2s", "48s", "1h 29m", "2h", "2d 4h"];
  assert.deepEqual(shown, expected);
});

test("a duration has a fraction of a millisecond only if it is very short", () => {
  assert.deepEqual([0.25, 9.46, 118.4, 999.7].map(formatElapsed), ["0.25ms", "9.5ms", "118ms", "1s"]);
});

test("an age has one unit and is rounded down", () => {
  assert.deepEqual([-5, 59_999, 119_999, 25 * HOUR].map(formatAge), ["under 1m", "under 1m", "1m", "1d"]);
});

test("a timestamp includes the date and year only when they differ from today's", () => {
  const now = new Date(2030, 5, 15, 14, 0, 0).getTime();
  assert.equal(formatTime(new Date(2030, 5, 15, 9, 5, 7).getTime(), now), "09:05:07");
  assert.equal(formatTime(new Date(2030, 5, 14, 9, 5, 7).getTime(), now), "14 Jun 09:05");
  assert.equal(formatTime(new Date(2029, 5, 15, 9, 5, 7).getTime(), now), "2029-06-15 09:05");
});
