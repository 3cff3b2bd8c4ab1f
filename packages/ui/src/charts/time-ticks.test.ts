import assert from "node:assert/strict";
import { test } from "node:test";

import { timeTicks } from "./time-ticks.ts";

function labels(zone, from, to, stepsMax) {
  const before = process.env["TZ"];
  process.env["TZ"] = zone;
  const ticks = timeTicks(Date.parse(from), Date.parse(to), stepsMax);
  if (before === undefined) delete process.env["TZ"];
  else process.env["TZ"] = before;
  return ticks.map(({ label }) => label).join(", ");
}

test("ticks are round in the local time zone, and midnight shows the day", () => {
  const india = (from, to, stepsMax) => labels("Asia/Kolkata", from, to, stepsMax);
  assert.equal(india("2030-01-01T16:10Z", "2030-01-01T20:10Z", 4), "22:00, 23:00, 2 Jan, 01:00");
  assert.equal(india("2030-01-01T00:00:10Z", "2030-01-01T00:01:10Z", 2), "05:30:30, 05:31:00");
  assert.equal(india("2030-01-01T00:00Z", "2030-01-04T00:00Z", 3), "2 Jan, 3 Jan, 4 Jan");
});

test("ticks stay round when daylight saving time starts and ends", () => {
  const berlin = (from, to, stepsMax) => labels("Europe/Berlin", from, to, stepsMax);
  assert.equal(berlin("2030-03-30T16:00Z", "2030-03-31T16:00Z", 4), "18:00, 31 Mar, 06:00, 12:00, 18:00");
  assert.equal(berlin("2030-10-27T00:30Z", "2030-10-27T01:30Z", 2), "02:30, 02:00, 02:30");
});
