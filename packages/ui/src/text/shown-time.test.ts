import assert from "node:assert/strict";
import { test } from "node:test";

import { shownDuration, shownMoment } from "./shown-time.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

test("a duration has at most two units and is rounded down", () => {
  const shown = [-5, 0, 118, 1_290, 2_000, 48_900, 90 * MINUTE - 1, 2 * HOUR, 52 * HOUR + MINUTE].map(
    shownDuration,
  );
  const expected = ["0 ms", "0 ms", "118 ms", "1.2 s", "2 s", "48 s", "1 h 29 min", "2 h", "2 d 4 h"];
  assert.deepEqual(shown, expected);
});

test("a timestamp includes the date and year only when they differ from today's", () => {
  const now = new Date(2030, 5, 15, 14, 0, 0).getTime();
  assert.equal(shownMoment(new Date(2030, 5, 15, 9, 5, 7).getTime(), now), "09:05:07");
  assert.equal(shownMoment(new Date(2030, 5, 14, 9, 5, 7).getTime(), now), "14 Jun 09:05");
  assert.equal(shownMoment(new Date(2029, 5, 15, 9, 5, 7).getTime(), now), "2029-06-15 09:05");
});
