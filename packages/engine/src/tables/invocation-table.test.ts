import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeInvocation, encodeInvocation } from "../codec/invocation-codec.ts";
import { service } from "../testing/manifest-builders.ts";
import { MemoryRows } from "../testing/memory-rows.ts";
import { World } from "../testing/test-world.ts";
import { createInvocationRowTable } from "./invocation-table.ts";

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

test("a decoded row has its fields in the order of a new row", () => {
  const w = world();
  const row = w.tables.invocations.get(w.invoke("job/run"));
  assert.deepEqual(Object.keys(decodeInvocation(encodeInvocation(row))), Object.keys(row));
});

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

test("a checkpoint encodes a wide row in steps, and stores the row as it was when the checkpoint began", () => {
  const w = world();
  const attempt = w.attempt(w.invoke("job/run"));
  const steps: number[] = [];
  attempt.batch(() => steps.push(...Array.from({ length: 2_100 }, () => attempt.run("step"))));
  const expected = encodeInvocation({ ...w.tables.invocations.get(attempt.id), chunks: [0, 1_000, 2_000] });
  w.beginCheckpoint();
  let slices = 0;
  while (!w.tables.invocations.encodeFrozen({ rows: 100, bytes: 1 })) {
    attempt.stepFailed(steps.at(-1 - slices), 1, 1_000);
    attempt.propose(steps.at(-100 - slices), "done");
    slices += 1;
  }
  assert.equal(slices, 7, "three chunks, three parts of the open steps, and the rest of the row");
  const stored = [...w.tables.invocations.frozenWrites()].find(({ table }) => table === "invocations");
  assert.deepEqual(stored.value, expected);
  w.commitCheckpoint();
  w.thaw();
  w.restart();
  w.checkStore();
});

test("sealing copies neither a large input nor a large result, and both can be read back", () => {
  const w = world();
  const [input, result] = ["i", "r"].map((letter) => letter.repeat(100_000));
  const id = w.invoke("job/run", { input });
  const [{ body }] = w.tables.journal(w.tables.invocations.get(id));
  w.attempt(id).return(result);
  const { invocations } = w.tables;
  const table = createInvocationRowTable(new MemoryRows());
  const row = { ...invocations.get(id), chunks: [] };
  table.insert(id, row);
  table.end();
  table.freeze();
  const parts = [...table.frozenWrites().blocks()].flatMap(({ largeValues }) => largeValues.flat());
  assert.ok(parts.includes(row.tail[0].body) && parts.includes(row.result.value));
  w.checkStore();
  w.restart();
  const stored = w.tables.invocations.get(id);
  assert.deepEqual(w.tables.journal(stored)[0].body, body);
  assert.ok(new TextDecoder().decode(stored.result.value).includes(result));
});
