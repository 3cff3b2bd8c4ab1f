import assert from "node:assert/strict";
import { test } from "node:test";

import { defaultSessionEnvironment } from "./environment.ts";

test("a codec may reuse one buffer for all values", () => {
  const buffer = Buffer.alloc(4);
  const codec = {
    isRandomized: true,
    encode: (value) => buffer.fill(value),
    decode: (bytes) => bytes[0],
  };
  const { codec: used } = defaultSessionEnvironment({ codec });
  const [first, second] = [1, 2].map((value) => used.encode(value, "value", { kind: "input" }));
  assert.deepEqual([used.decode(first), used.decode(second), used.isRandomized], [1, 2, true]);
});
