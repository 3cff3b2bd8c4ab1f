import assert from "node:assert/strict";
import { test } from "node:test";

import fc from "fast-check";

import { Calendar } from "./calendar.ts";
import { anyMoments, compareTwoYears, FORMS } from "./testing/slow-calendar.ts";

function inBerlin(cron: string, from: string, count: number): string[] {
  const times = new Calendar({ cron, zone: "Europe/Berlin" }).between(Date.parse(from), Infinity, count);
  return times.map((at) => new Date(at).toISOString().slice(8, 16));
}

test("a time that the clocks jump over fires once, when they have jumped", () => {
  assert.deepEqual(inBerlin("30 2 * * *", "2027-03-27", 3), ["27T01:30", "28T01:00", "29T00:30"]);
  assert.deepEqual(inBerlin("0,30 2,3 * * *", "2027-03-28", 3), ["28T01:00", "28T01:30", "29T00:00"]);
});

test("a time that the clocks show twice fires the first time", () => {
  assert.deepEqual(inBerlin("30 2,14 * * *", "2027-10-31", 3), ["31T00:30", "31T13:30", "01T01:30"]);
});

test("an hourly schedule keeps its distance through both nights", () => {
  assert.deepEqual(inBerlin("30 * * * *", "2027-03-28", 3), ["28T00:30", "28T01:30", "28T02:30"]);
  assert.deepEqual(inBerlin("30 * * * *", "2027-10-31", 3), ["31T00:30", "31T01:30", "31T02:30"]);
});

test("an interval counts from its start, and start and end are times of it", () => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 90_000 }), fc.nat(2e9), fc.nat(50), (seconds, begin, count) => {
      const times = Array.from({ length: count + 1 }, (_, index) => (begin + index * seconds) * 1_000);
      const [start, end] = [times[0], times.at(-1)].map((at) => new Date(at).toISOString());
      assert.deepEqual(new Calendar({ every: `${seconds}s`, start, end }).between(-1, Infinity, 100), times);
    }),
  );
  assert.equal(
    new Calendar({ every: "15m" }).next(Date.parse("2027-01-01T10:07Z")),
    Date.parse("2027-01-01T10:15Z"),
  );
});

// calendar.long.test.ts has every form in ten zones.
test("two years of some forms are those of a calculation that walks through them", () => {
  const forms = fc.oneof(...Object.values(FORMS));
  fc.assert(
    fc.property(forms, fc.constantFrom("Europe/Berlin", "America/Nuuk"), anyMoments, compareTwoYears),
    { numRuns: 6 },
  );
});
