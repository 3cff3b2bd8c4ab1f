import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import {
  checkpointKeys,
  PackedCheckpointWrites,
  readCheckpointBlockWrites,
  type CheckpointWrite,
} from "./packed-writes.ts";

/** Includes lone surrogates, which are legal in keys. */
const text = fc.string({
  unit: fc.integer({ min: 0, max: 0xffff }).map((unit) => String.fromCharCode(unit)),
});
const time = fc.nat(2 ** 43);
const plain = { noNullPrototype: true };
const columns = fc.record(
  {
    status: fc.constantFrom("running", "completed"),
    service: text,
    handler: text,
    key: text,
    deployment: text,
    result: fc.constantFrom("", "success"),
    reason: fc.constantFrom("", "timer"),
    createdAt: time,
    modifiedAt: time,
    completedAt: fc.option(time, { nil: undefined }),
    nextRemovalAt: fc.option(time, { nil: undefined }),
    size: time,
  },
  plain,
);
/** Some values are larger than a block. */
const value = fc.oneof(
  { weight: 100, arbitrary: fc.uint8Array() },
  { weight: 1, arbitrary: fc.integer({ min: 200_000, max: 300_000 }).map((size) => new Uint8Array(size)) },
);
const write: fc.Arbitrary<CheckpointWrite> = fc.oneof(
  fc.record(
    { table: fc.constantFrom("objects", "timers"), key: text, value: fc.option(value, { nil: undefined }) },
    plain,
  ),
  fc.record({ table: fc.constant("invocations"), key: text, value, columns }, plain),
);

test("writes read back unchanged, whether as a whole, by row, by block or by key", async () => {
  await fc.assert(
    fc.property(fc.array(fc.array(write, { minLength: 1, maxLength: 3 }), { maxLength: 40 }), (rows) => {
      const packed = new PackedCheckpointWrites();
      const places = rows.map((row) => packed.addRow(row));
      assert.deepEqual(
        places.map((place) => packed.row(place)),
        rows,
      );
      assert.deepEqual(
        places.map((place) => packed.columns(place)),
        rows.map((row) => row.at(-1)?.columns),
      );
      places.forEach((place, index) => {
        if (index % 3 === 1) packed.drop(place);
      });
      const left = rows.filter((_, index) => index % 3 !== 1).flat();
      assert.deepEqual([...packed], left);
      assert.equal(packed.length, left.length);
      const blocks = [...packed.blocks()];
      assert.deepEqual(
        blocks.flatMap((block) => [...readCheckpointBlockWrites(block)]),
        left,
      );
      assert.deepEqual(
        blocks.flatMap((block) => [...checkpointKeys(block, "objects")]),
        left.filter((one) => one.table === "objects" && one.value !== undefined).map(({ key }) => key),
      );
    }),
    { numRuns: 100 },
  );
});

test("joining preserves the order of the parts", () => {
  const writes = ["a", "b", "c"].map((key) => ({ table: "objects", key, value: undefined }));
  const joined = PackedCheckpointWrites.joined(writes.map((one) => PackedCheckpointWrites.of([one])));
  assert.deepEqual([...joined], writes);
  assert.equal(joined.length, 3);
});

test("large rows leave little unused memory, even between small rows", () => {
  const sizes = Array.from({ length: 40 }, (_, index) => (index % 2 === 0 ? 132_000 : 100));
  const packed = PackedCheckpointWrites.of(
    sizes.map((size) => ({ table: "objects", key: "k", value: new Uint8Array(size) })),
  );
  const allocated = [...packed.blocks()]
    .flatMap(({ bytes, largeValues }) => [bytes].concat(largeValues))
    .reduce((sum, bytes) => sum + bytes.buffer.byteLength, 0);
  assert.ok(allocated < 1.2 * 20 * 132_000, `${allocated} bytes`);
});

test("large values are not copied, and are spread over blocks", () => {
  const values = Array.from({ length: 6 }, () => new Uint8Array(150_000));
  const packed = PackedCheckpointWrites.of(
    values.map((large) => ({ table: "objects", key: "k", value: large })),
  );
  assert.ok([...packed].every((read, index) => read.value === values[index]));
  assert.deepEqual(
    [...packed.blocks()].map(({ largeValues }) => largeValues.length),
    [2, 2, 2],
  );
});
