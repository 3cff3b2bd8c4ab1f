import assert from "node:assert/strict";
import { it } from "node:test";
import { types } from "node:util";

import { parseJsonLazily } from "./lazy-json.ts";

function copy(value: unknown): unknown {
  if (!types.isProxy(value)) return value;
  if (Array.isArray(value)) return Array.from({ length: value.length }, (_, index) => copy(value[index]));
  return Object.fromEntries(Object.keys(value).map((key) => [key, copy(value[key])]));
}

it("reads the same values as JSON.parse", () => {
  const long = JSON.stringify('\\",]}:'.repeat(20_000));
  const space = " \r\n\t".repeat(20_000);
  const text = ` { "a\\":,\\\\" : [ ${"[[[[[]]]]],".repeat(51_000)} ${long} , -1e3, null ], "twice": 1, "twice": {"x": ${long}},
    "__proto__": [${long}], "": [${space}], "7": {${space}}, "one": [${space}0], "text": ${long} } `;
  const value = parseJsonLazily(text);
  assert.ok(types.isProxy(value));
  assert.equal(JSON.stringify(copy(value)), JSON.stringify(JSON.parse(text)));
});

it("parses a document with few arrays and objects as a whole", () => {
  assert.equal(types.isProxy(parseJsonLazily(JSON.stringify(["{}[]".repeat(300_000)]))), false);
});
