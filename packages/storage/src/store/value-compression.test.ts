import assert from "node:assert/strict";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { describe, it } from "node:test";
import zlib from "node:zlib";

import { TemporaryDirectory } from "@holdfast/testkit";
import * as fc from "fast-check";

import { inspectDataDirectory } from "../doctor.ts";
import { StoreCorruptError } from "./checkpoint-store.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { STORE_FORMAT_SPEC } from "./store-format.ts";
import { findStoreDamage } from "./store-verification.ts";
import { COMPRESSED_BYTES_MIN, decompressValue, compressValue } from "./value-compression.ts";

const MIN = COMPRESSED_BYTES_MIN;

type Shape = {
  readonly size: number;
  /** The fraction of the value, at its end, that is random. */
  readonly randomPart: number;
  readonly first: number;
  readonly seed: number;
};

/** Generates sizes around the thresholds at which the behavior changes. */
const anyShape: fc.Arbitrary<Shape> = fc.record({
  size: fc.oneof(
    fc.nat(20),
    fc.integer({ min: MIN - 2, max: MIN + 2 }),
    fc.constantFrom(3 * MIN, 262_143, 262_144, 300_000, 1_100_000),
  ),
  randomPart: fc.constantFrom(0, 0.5, 0.9, 1),
  first: fc.constantFrom(0xff, 0x28, 1),
  seed: fc.nat(),
});

function valueOf({ size, randomPart, first, seed }: Shape): Uint8Array {
  const value = new Uint8Array(Buffer.alloc(size, '{"status":"paid"},'));
  for (let at = Math.round(size * (1 - randomPart)), state = seed | 1; at < size; at++) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) | 0;
    value[at] = state >>> 24;
  }
  if (size > 0) value[0] = first;
  return value;
}

describe("a stored value", () => {
  it("round-trips, and never takes much more space than the original", async () => {
    await fc.assert(
      fc.property(anyShape, (shape) => {
        const value = valueOf(shape);
        const stored = compressValue(value);
        assert.ok(Buffer.from(decompressValue(stored)).equals(value));
        assert.ok(stored.length <= value.length + (value[0] === 0xff ? 100 : 0));
      }),
      { numRuns: 200 },
    );
  });

  it("is compressed if that saves an eighth", () => {
    const text = new Uint8Array(Buffer.from(JSON.stringify({ status: "paid" }).repeat(4_000)));
    assert.ok(compressValue(text).length < text.length / 20);
    const random = valueOf({ size: MIN, randomPart: 1, first: 1, seed: 7 });
    assert.equal(compressValue(random), random);
    assert.equal(compressValue(text.subarray(0, MIN - 1)).length, MIN - 1);
  });

  it("is not compressed on a Node without Zstandard, where reading a compressed one fails with the reason", (t) => {
    const value = valueOf({ size: MIN, randomPart: 0, first: 1, seed: 1 });
    const compressed = compressValue(value);
    assert.notEqual(compressed, value);
    t.mock.property(zlib, "zstdCompressSync", null as never);
    assert.equal(compressValue(value), value);
    assert.equal(decompressValue(value), value);
    assert.throws(() => decompressValue(compressed), /Use Node 22\.15 or newer/);
  });

  it("that is damaged in its compressed form is reported by reads and by doctor", async () => {
    const dir = new TemporaryDirectory().path;
    const value = new Uint8Array(Buffer.from("0123456789".repeat(3_000)));
    const stored = compressValue(value);
    {
      await using store = await SqliteStore.open({ dir });
      await store.commit([{ table: "objects", key: "a", value }], 1);
    }
    const path = join(dir, "checkpoint.db");
    const intact = readFileSync(path);
    const at = intact.indexOf(stored);
    assert.ok(at > 0 && statSync(path).size > at);
    for (let index = 0; index < stored.length; index++) {
      const damaged = Buffer.from(intact);
      damaged[at + index] = (damaged[at + index] ?? 0) ^ (1 << (index % 8));
      writeFileSync(path, damaged);
      const database = new DatabaseSync(path, { readOnly: true });
      const found = [...findStoreDamage(database, STORE_FORMAT_SPEC)];
      database.close();
      // Some bits of the frame have no effect on the result.
      if (found.length === 0) {
        const changed = Uint8Array.from(stored);
        changed[index] = damaged[at + index] ?? 0;
        assert.ok(Buffer.from(decompressValue(changed)).equals(value), `byte ${index}`);
        continue;
      }
      assert.deepEqual(found, [{ table: "objects", key: "a", what: "it does not match its checksum" }]);
      await using store = await SqliteStore.open({ dir, checkedBytesMax: 0 });
      assert.throws(() => store.get("objects", "a"), StoreCorruptError);
      await store.close();
      assert.deepEqual((await inspectDataDirectory(dir)).store.damage, [
        'objects, row "a": it does not match its checksum',
      ]);
      // The failed read has marked the store, which would make the next case fail when it opens the store.
      rmSync(`${path}.damaged`);
    }
  });
});
