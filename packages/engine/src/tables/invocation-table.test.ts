import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "../testing/handlers.ts";
import { World } from "../testing/world.ts";

function world(): World {
  return new World({ monitored: false, services: [service("job", ["run"])] });
}

function partLengths({ tables }: World, id: string): number[] {
  const row = tables.invocations.get(id) ?? assert.fail();
  const lengths: number[] = [];
  for (let index = 0; index < row.journalLength;) {
    const { first, entries } = tables.journalPart(row, index);
    assert.equal(first, index);
    lengths.push(entries.length);
    index += entries.length;
  }
  return lengths;
}

test("a wide row is not decoded on each read, and its journal is read in bounded parts", () => {
  const w = world();
  const attempt = w.attempt(w.invoke("job/run"));
  attempt.batch(() => attempt.suspend(Array.from({ length: 2_100 }, () => attempt.run("step"))));
  assert.ok(w.tables.invocations.get(attempt.id) === w.tables.invocations.get(attempt.id));
  assert.deepEqual(partLengths(w, attempt.id), [1_000, 1_000, 101]);
  w.checkStore();
  assert.deepEqual(partLengths(w, attempt.id), [1_000, 1_000, 101]);
});

test("a sealed row with several chunks can change before and during a checkpoint", () => {
  const w = world();
  const id = w.invoke("job/run", { delayMs: 1_000, input: "x".repeat(1024 * 1024) });
  w.signal(id, "note", "first");
  w.signal(id, "note", "second");
  w.checkpoint([() => w.signal(id, "note", "third")]);
  w.checkStore();
  assert.deepEqual(partLengths(w, id), [1, 2, 1]);
});
