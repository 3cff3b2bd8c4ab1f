import assert from "node:assert/strict";
import { test } from "node:test";

import { BinaryReader, BinaryWriter } from "./binary.ts";

test("taken bytes do not change when the writer is reused, and retain little extra memory", () => {
  for (const size of [100, 4 * 1024 * 1024 - 1, 4 * 1024 * 1024, 5_000_000]) {
    const writer = new BinaryWriter();
    writer.raw(new Uint8Array(size).fill(1));
    writer.byte(1);
    const taken = writer.take();
    writer.raw(new Uint8Array(size).fill(2));
    assert.ok(Buffer.alloc(size + 1, 1).equals(taken), `${size} bytes`);
    assert.ok(taken.buffer.byteLength < size * 1.1, `${size} bytes`);
  }
});

test("a referencing writer counts its references, and truncation removes only the later ones", () => {
  const values = [1, 2, 3].map((byte) => new Uint8Array(40_000).fill(byte));
  for (let kept = 0; kept <= values.length; kept++) {
    const writer = BinaryWriter.referencing();
    const lengths = [0];
    for (const value of values) {
      writer.raw(value);
      lengths.push(writer.length);
    }
    writer.byte(4);
    writer.truncate(lengths[kept]);
    writer.byte(5);
    assert.equal(writer.length, kept * 40_000 + 1);
    assert.deepEqual(
      Buffer.concat([writer.written()].flat()),
      Buffer.concat([...values.slice(0, kept), Uint8Array.of(5)]),
    );
  }
});

test("a referencing writer keeps every long string intact", () => {
  const texts = [200, 8_192, 8_193, 40_000].flatMap((length) =>
    ["a", "€"].map((text) => text.repeat(length)),
  );
  const writer = BinaryWriter.referencing();
  for (const text of texts) writer.string(text);
  const reader = new BinaryReader(Buffer.concat(writer.takeParts()));
  for (const text of texts) assert.ok(reader.string() === text, `${text.length} times ${text[0]}`);
});

test("a referencing writer copies a large value only if the value is a small part of its buffer", () => {
  const whole = new Uint8Array(40_000).fill(1);
  const view = new Uint8Array(4_000_000).fill(2).subarray(0, 40_000);
  const writer = BinaryWriter.referencing();
  for (const value of [view, whole, view]) writer.raw(value);
  const parts = writer.takeParts();
  assert.deepEqual(Buffer.concat(parts), Buffer.concat([view, whole, view]));
  assert.ok(parts.includes(whole));
  assert.ok(parts.every(({ buffer }) => buffer !== view.buffer));
});

test("integers around every power of two get their shortest encoding", () => {
  const powers = Array.from({ length: 54 }, (_, exponent) => 2 ** exponent);
  for (const value of powers.flatMap((power) => [power - 1, power, power + 1]).filter(Number.isSafeInteger)) {
    const expected = [];
    let rest = BigInt(value);
    for (; rest > 127n; rest /= 128n) expected.push(Number(rest % 128n) + 128);
    const writer = new BinaryWriter();
    writer.uint(value);
    assert.deepEqual([...writer.take()], [...expected, Number(rest)], String(value));
  }
});
