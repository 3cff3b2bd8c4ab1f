import assert from "node:assert/strict";
import { it } from "node:test";

import { typedJson } from "./typed-json.ts";

it("rejects an integer that would be rounded, or that the page may have rounded already", () => {
  for (const text of ["9007199254740993", '{"a\\"":[-9007199254740993]}', JSON.stringify({ id: 2 ** 60 })])
    assert.throws(() => typedJson(text), /rounds integers/);
  assert.throws(() => typedJson("yes"), /Invalid JSON/);
});

it("accepts safe integers, fractions, exponents and digits in strings", () => {
  const text = '[9007199254740991, 0.12345678901234567890, 1e20, "\\" 9007199254740993"]';
  assert.deepEqual(typedJson(text), JSON.parse(text));
});
