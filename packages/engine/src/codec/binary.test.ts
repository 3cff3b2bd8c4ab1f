import assert from "node:assert/strict";
import { test } from "node:test";

import { BinaryWriter } from "./binary.ts";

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

test("writers reuse a spare buffer only after it has been released", () => {
  const newWriter = BinaryWriter.sharingSpare();
  const filledWith = (byte: number): BinaryWriter => {
    const writer = newWriter();
    writer.raw(Buffer.alloc(5_000_000, byte));
    return writer;
  };
  const first = filledWith(1);
  const { buffer } = first.written();
  const taken = first.take();
  const results = [taken, filledWith(2).written(), filledWith(3).written()];
  assert.deepEqual(
    results.map((bytes) => bytes.buffer === buffer),
    [false, true, false],
  );
  assert.ok(results.every((bytes, index) => Buffer.alloc(5_000_000, index + 1).equals(bytes)));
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
