import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeLatin1 } from "./latin1.ts";

test("latin1Text matches Buffer for every byte value and across chunk boundaries", () => {
  const bytes = Buffer.from(Array.from({ length: 300 }, (_, index) => index % 256));
  for (let end = 3; end <= bytes.length; end++)
    assert.equal(decodeLatin1(bytes, 3, end), bytes.toString("latin1", 3, end));
});
