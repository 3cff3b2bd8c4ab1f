import assert from "node:assert/strict";
import { test } from "node:test";

import { rechunk } from "./rechunk.ts";

/** Yields chunks like a producer that reuses a single buffer. */
async function* inPieces(lengths: readonly number[]): AsyncGenerator<Uint8Array, void, undefined> {
  const memory = new Uint8Array(Math.max(0, ...lengths));
  let next = 0;
  for (const length of lengths) {
    for (let at = 0; at < length; at++) memory[at] = next++;
    yield memory.subarray(0, length);
  }
}

test("contents are split into equal parts, regardless of the chunk sizes", async () => {
  for (const [chunks, parts] of [
    [[], []],
    [[0], []],
    [[3], [3]],
    [[4], [4]],
    [
      [1, 2, 0, 3, 1],
      [4, 3],
    ],
    [
      [11, 1],
      [4, 4, 4],
    ],
  ]) {
    const found = await Array.fromAsync(rechunk(inPieces(chunks ?? []), 4));
    assert.deepEqual(
      found.map(({ length }) => length),
      parts,
    );
    const bytes = found.flatMap((part) => [...part]);
    assert.deepEqual(bytes, [...bytes.keys()]);
  }
});
