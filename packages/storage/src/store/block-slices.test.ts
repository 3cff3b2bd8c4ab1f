import assert from "node:assert/strict";
import { test } from "node:test";

import { PackedCheckpointWrites, readCheckpointBlockWrites } from "@holdfast/engine/packed-writes";

import { BLOCK_SLICE_BYTES, BlockAssembler, sliceBlock } from "./block-slices.ts";

const pack = (values) =>
  PackedCheckpointWrites.of(values.map((value) => ({ table: "objects", key: "k", value })));
const valuesOf = (writes) => Array.from(writes, ({ value }) => Buffer.from(value));
const transfer = (slice) => structuredClone(slice, { transfer: [slice.bytes.buffer] });

test("a block arrives whole around every slice boundary, even if it is read while it is being sent", () => {
  const valuesWith = (length) => [
    [Buffer.from("ab"), Buffer.from("c")],
    Buffer.alloc(40_000, "defgh"),
    [Buffer.from("i"), Buffer.alloc(length, "jklmnop"), Buffer.alloc(0), Buffer.from("q")],
  ];
  const [sample] = pack(valuesWith(40_000)).blocks();
  const overhead = sample.bytes.length + 40_002;
  const assembler = new BlockAssembler();
  for (const total of [1, 2].flatMap((count) =>
    [-1, 0, 1].map((extra) => count * BLOCK_SLICE_BYTES + extra),
  )) {
    const values = valuesWith(total - overhead);
    const expected = values.map((value) => Buffer.concat([value].flat()));
    const packed = pack(values);
    const [block] = packed.blocks();
    const results = Array.from(sliceBlock(block), (slice) => {
      assert.deepEqual(valuesOf(packed), expected);
      return assembler.add(transfer(slice));
    });
    assert.equal(results.length, Math.ceil(total / BLOCK_SLICE_BYTES));
    assert.deepEqual(valuesOf(readCheckpointBlockWrites(results.pop())), expected);
    assert.ok(results.every((result) => result === undefined));
  }
});

test("an abandoned block does not affect the next one", () => {
  const values = [Buffer.alloc(3 * BLOCK_SLICE_BYTES, "a"), Buffer.alloc(BLOCK_SLICE_BYTES, "b")];
  const [[abandoned], slices] = Array.from(pack(values).blocks(), (block) => [...sliceBlock(block)]);
  const assembler = new BlockAssembler();
  const results = [abandoned, ...slices].map((slice) => assembler.add(transfer(slice)));
  assert.deepEqual(valuesOf(readCheckpointBlockWrites(results.at(-1))), [values[1]]);
});
