import assert from "node:assert/strict";
import { test } from "node:test";

import { addToRecords, RECORDS_MAX } from "./expired-failure-records.ts";

function failure(at, { group = "capacity", step = "start", isRestart = false, key = `web-${at}` } = {}) {
  const kind = { service: "deploy", handler: "run", step, code: "500" };
  return { id: `inv_${key}`, at, key, message: group, group, kind, isRestart };
}

const series = (length, create) => Array.from({ length }, (_, index) => create(index + 1));

test("a burst is one record with its first time, its count and its newest keys", () => {
  const burst = series(1_000, (at) => failure(at));
  const [record, ...others] = addToRecords(addToRecords([], burst.slice(0, 500)), burst.slice(400));
  assert.deepEqual([record.firstAt, record.at, record.count, others], [1, 1_000, 1_000, []]);
  assert.deepEqual(
    record.keys.map(({ at }) => at),
    [995, 996, 997, 998, 999, 1_000],
  );
});

test("adding failures again changes nothing, even if their times are equal", () => {
  const failures = series(10, (index) => failure(1, { key: `web-${index}` }));
  const records = addToRecords([], failures);
  assert.equal(records[0].count, 10);
  for (const again of [failures.toReversed(), ...failures.map((each) => [each])])
    assert.deepEqual(addToRecords(records, again), records);
});

test("a failure that expires out of order keeps its key", () => {
  const [record] = addToRecords(addToRecords([], [failure(2), failure(4)]), [failure(1), failure(3)]);
  assert.deepEqual([record.firstAt, record.at, record.keys.map(({ at }) => at)], [1, 4, [1, 2, 3, 4]]);
});

test("a failed restart and a step that needs another mark have their own records", () => {
  const failures = [failure(1, { isRestart: true }), failure(2, { step: "start-2" }), failure(3)];
  assert.equal(addToRecords([], failures).length, 3);
});

test("the records are bounded, and a group with many step names does not displace another", () => {
  const frequent = series(100, (at) => failure(at, { step: `start-${at}` }));
  const records = addToRecords([], [failure(0, { group: "rare" }), ...frequent]);
  assert.deepEqual([records.length, records[0].group, records.at(-1).at], [RECORDS_MAX, "rare", 100]);
});
