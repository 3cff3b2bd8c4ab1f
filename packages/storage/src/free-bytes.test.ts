import assert from "node:assert/strict";
import { test } from "node:test";

import { FREED_BYTES_MIN, freeBytes } from "./free-bytes.ts";

test("frees a large array, but not a part of it", () => {
  const bytes = new Uint8Array(FREED_BYTES_MIN + 1);
  freeBytes(bytes.subarray(1));
  assert.equal(bytes.length, FREED_BYTES_MIN + 1);
  freeBytes(bytes);
  assert.equal(bytes.length, 0);
});

test("leaves the array to the garbage collector if the runtime lacks `transfer`", () => {
  const bytes = new Uint8Array(FREED_BYTES_MIN);
  Object.defineProperty(bytes.buffer, "transfer", { value: undefined });
  freeBytes(bytes);
  assert.equal(bytes.length, FREED_BYTES_MIN);
});
