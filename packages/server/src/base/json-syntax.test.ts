import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { isJson } from "./json-scan.ts";

function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

test("isJson accepts exactly the inputs that JSON.parse accepts", async () => {
  const part = fc.constantFrom(
    ...'[]{},:" \n\\0-.eué'.split(""),
    "1",
    "null",
    "true",
    '"a"',
    '"a":',
    "00e9",
    "",
  );
  const changed = fc
    .tuple(fc.json(), fc.nat(), fc.nat(2), part)
    .map(
      ([text, at, cut, put]) => text.slice(0, at % text.length) + put + text.slice((at % text.length) + cut),
    );
  const joined = fc.array(part, { maxLength: 8 }).map((parts) => parts.join(""));
  await fc.assert(
    fc.property(fc.oneof(fc.json(), changed, joined), (text) => {
      assert.equal(isJson(Buffer.from(text)), parses(text));
    }),
    { numRuns: 5_000 },
  );
  assert.equal(isJson(Uint8Array.of(0x22, 0xff, 0x22)), false);
  assert.equal(isJson(Buffer.from("[".repeat(100_000) + "]".repeat(100_000))), true);
  assert.equal(isJson(Buffer.from(`{${'"a":1,'.repeat(300_000)}"a":1}`)), true);
});
