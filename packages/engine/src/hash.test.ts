import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { deriveRandomSeed, hashBytes, hashText } from "./hash.ts";

function bytesOf(length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, index) => (index * 37 + length) % 256);
}

describe("the hash of bytes", () => {
  it("does not depend on the offset of the bytes in their buffer", () => {
    for (let length = 0; length < 40; length++) {
      const bytes = bytesOf(length);
      const elsewhere = new Uint8Array(length + 8);
      for (let offset = 0; offset < 8; offset++) {
        elsewhere.fill(0xff).set(bytes, offset);
        assert.equal(hashBytes(elsewhere.subarray(offset, offset + length)), hashBytes(bytes));
      }
    }
  });

  it("changes when any byte or the length changes", () => {
    const seen = new Set<number>();
    let count = 0;
    for (let length = 0; length < 40; length++) {
      seen.add(hashBytes(bytesOf(length)));
      count += 1;
      for (let at = 0; at < length; at++) {
        for (const change of [1, 0x80]) {
          const changed = bytesOf(length);
          changed[at] = (changed[at] ?? 0) ^ change;
          seen.add(hashBytes(changed));
          count += 1;
        }
      }
    }
    assert.equal(seen.size, count);
  });

  it("never changes, because it is compared with stored hashes", () => {
    assert.deepEqual(
      [hashBytes(new Uint8Array(0)), hashBytes(bytesOf(3)), hashBytes(bytesOf(64))],
      [5197456190800619, 8805591162578, 8589391040616242],
    );
  });
});

it("a random seed keeps its definition, because replays depend on it", () => {
  for (let length = 0; length < 80; length++) {
    const id = String.fromCharCode(...Array.from(bytesOf(length), (byte) => byte * length));
    const [high, low] = [id, `${id}#seed`].map((text) => BigInt(hashText(text) >>> 0));
    assert.equal(deriveRandomSeed(id), (high << 32n) | low);
  }
});
