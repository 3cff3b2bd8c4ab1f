import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { Timetable } from "./calendar.ts";
import { anyMoments, compareTwoYears, FORMS } from "./testing/slow-calendar.ts";

function inBerlin(cron: string, from: string, count: number): string[] {
  const times = new Timetable({ cron, zone: "Europe/Berlin" }).between(Date.parse(from), Infinity, count);
  return times.map((at) => new Date(at).toISOString().slice(8, 16));
}

test("a time that a DST change skips fires once, right after the change", () => {
  assert.deepEqual(inBerlin("30 2 * * *", "2027-03-27", 3), ["27T01:30", "28T01:00", "29T00:30"]);
  assert.deepEqual(inBerlin("0,30 2,3 * * *", "2027-03-28", 3), ["28T01:00", "28T01:30", "29T00:00"]);
});

test("a time that a DST change repeats fires only the first time", () => {
  assert.deepEqual(inBerlin("30 2,14 * * *", "2027-10-31", 3), ["31T00:30", "31T13:30", "01T01:30"]);
});

test("an hourly schedule keeps its spacing across both DST changes", () => {
  assert.deepEqual(inBerlin("30 * * * *", "2027-03-28", 3), ["28T00:30", "28T01:30", "28T02:30"]);
  assert.deepEqual(inBerlin("30 * * * *", "2027-10-31", 3), ["31T00:30", "31T01:30", "31T02:30"]);
});

test("an interval counts from its start, and both start and end are inclusive", async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 90_000 }), fc.nat(2e9), fc.nat(50), (seconds, begin, count) => {
      const times = Array.from({ length: count + 1 }, (_, index) => (begin + index * seconds) * 1_000);
      const [start, end] = [times[0], times.at(-1)].map((at) => new Date(at).toISOString());
      assert.deepEqual(new Timetable({ every: `${seconds}s`, start, end }).between(-1, Infinity, 100), times);
    }),
  );
  assert.equal(
    new Timetable({ every: "15m" }).next(Date.parse("2027-01-01T10:07Z")),
    Date.parse("2027-01-01T10:15Z"),
  );
});

// calendar.long.test.ts covers every form in ten zones.
test("two years of occurrences of some forms match a brute-force calculation", async () => {
  const forms = fc.oneof(...Object.values(FORMS));
  await fc.assert(
    fc.property(forms, fc.constantFrom("Europe/Berlin", "America/Nuuk"), anyMoments, compareTwoYears),
    { numRuns: 6 },
  );
});

test("the syntax of other schedulers has the same meaning", () => {
  for (const [theirs, ours] of [
    ["0 0/20 * * * ?", "*/20 * * * *"],
    ["5/15 2 * * *", "5,20,35,50 2 * * *"],
    ["0 2 2/10 2/3 *", "0 2 2,12,22 2,5,8,11 *"],
    ["0 2 * * 1/2", "0 2 * * 1,3,5"],
    ["0 2 * January,march Wednesday-SATURDAY", "0 2 * 1,3 3-6"],
  ])
    assert.deepEqual(inBerlin(theirs, "2027-01-01", 40), inBerlin(ours, "2027-01-01", 40), theirs);
});

test("counting occurrences matches enumerating them, including across DST changes", async () => {
  const changes = fc.constantFrom(
    ["Europe/Berlin", "2027-03-28T01:00Z"],
    ["Europe/Berlin", "2027-10-31T01:00Z"],
    ["Australia/Lord_Howe", "2027-04-03T15:00Z"],
    ["Australia/Lord_Howe", "2027-10-02T15:30Z"],
    ["Pacific/Chatham", "2027-04-03T14:00Z"],
    ["Pacific/Chatham", "2027-09-25T14:00Z"],
  );
  const fields = [
    ["0", "7,59"],
    ["0", "*/10", "15,50", "44-46"],
    ["*", "2", "3", "1-3"],
  ].map((values) => fc.constantFrom(...values));
  const expression = fc.tuple(...fields).map((parts) => `${parts.join(" ")} * * *`);
  const timing = fc.oneof(
    { weight: 5, arbitrary: fc.record({ cron: fc.array(expression, { minLength: 1, maxLength: 3 }) }) },
    fc.constant({ every: "7m" }),
  );
  const span = fc.nat(4 * 3_600_000);
  await fc.assert(
    fc.property(changes, timing, span, span, ([zone, change], fields, before, behind) => {
      const calendar = new Timetable({ ...fields, zone });
      const [after, until] = [Date.parse(change) - before, Date.parse(change) + behind];
      const count = calendar.between(after, until, Infinity).length;
      assert.deepEqual(calendar.count(after, until, 20), { count, isMore: false });
    }),
    { numRuns: 150 },
  );
});
