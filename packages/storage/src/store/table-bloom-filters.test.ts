import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";

import { TableBloomFilters, type ReadTableKeys } from "./table-bloom-filters.ts";

function reader(keys: () => readonly string[]): ReadTableKeys {
  return (table, after, limit) =>
    table === "objects"
      ? keys()
          .filter((key) => key > after)
          .toSorted()
          .slice(0, limit)
      : [];
}

describe("the known keys", () => {
  it("report a key as absent only after all keys were read", async () => {
    const keys = Array.from({ length: 2_500 }, (_, index) => `key-${index}`);
    const known = new TableBloomFilters({ readKeys: reader(() => keys) });
    assert.ok(!known.lacks("objects", "other"));
    await until(() => known.lacks("objects", "other"));
    assert.ok(keys.every((key) => !known.lacks("objects", key)));
    known.close();
  });

  it("include keys that are written before and after all keys were read", async () => {
    const keys = Array.from({ length: 2_500 }, (_, index) => `key-${index}`);
    const known = new TableBloomFilters({ readKeys: reader(() => keys) });
    // This key sorts before the keys that have already been read.
    known.add("objects", "a");
    await until(() => known.lacks("objects", "other"));
    known.add("objects", "b");
    assert.deepEqual([known.lacks("objects", "a"), known.lacks("objects", "b")], [false, false]);
    known.close();
  });

  it("never report a key as absent for a table without a filter", () => {
    const known = new TableBloomFilters({ readKeys: reader(() => []) });
    assert.deepEqual([known.lacks("timers", "x"), known.lacks("objects", "x")], [false, true]);
  });

  it("disable the filter for a table whose keys cannot be read", () => {
    const failures: unknown[] = [];
    const known = new TableBloomFilters({
      readKeys: () => {
        throw new Error("disk I/O error");
      },
      onFailed: (error) => failures.push(error),
    });
    assert.equal(failures.length, 2);
    known.add("objects", "a");
    assert.ok(!known.lacks("objects", "b"));
  });

  it("drop the keys of deleted rows after many keys were added", (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    let keys: string[] = [];
    const known = new TableBloomFilters({ readKeys: reader(() => keys), keysBeforeRefill: 1_000 });
    for (let index = 0; index < 999; index++) known.add("objects", `old-${index}`);
    assert.ok(!known.lacks("objects", "old-7"));
    keys = ["kept"];
    // Simulate a commit in progress. These keys cannot be read from the file yet.
    for (let index = 0; index < 60; index++) known.add("objects", `new-${index}`);
    t.mock.timers.runAll();
    assert.deepEqual([known.lacks("objects", "new-0"), known.lacks("objects", "old-7")], [false, false]);
    keys = ["kept", ...Array.from({ length: 60 }, (_, index) => `new-${index}`)];
    known.betweenCommits();
    // The first slice reads the keys, and the second finds the end.
    t.mock.timers.runAll();
    t.mock.timers.runAll();
    assert.ok(known.lacks("objects", "old-7"));
    assert.deepEqual([known.lacks("objects", "kept"), known.lacks("objects", "new-0")], [false, false]);
    known.close();
  });

  it("normalize a key in the same way as the file", async () => {
    const known = new TableBloomFilters({ readKeys: reader(() => ["svc\ufffd"]) });
    await until(() => known.lacks("objects", "other"));
    assert.ok(!known.lacks("objects", "svc\ud800"));
  });
});
