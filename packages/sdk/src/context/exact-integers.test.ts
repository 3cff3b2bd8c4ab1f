import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeValue } from "@holdfast/protocol";

import { decodeWithExactIntegers, parseJsonExactly } from "./exact-integers.ts";

const decode = (text: string, fields: string[] = []): unknown =>
  decodeWithExactIntegers(fields, () => decodeValue(Buffer.from(text)));

for (const read of [decode, parseJsonExactly]) {
  test(`${read.name} returns a bigint for every unsafe integer, even one that a number can hold`, () => {
    for (const digits of [
      "9007199254740992",
      "-9007199254740992",
      "1152921504606847000",
      `1${"0".repeat(400)}`,
    ]) {
      assert.equal(read(digits), BigInt(digits));
      assert.deepEqual(read(`{"__proto__":[1,{"a": ${digits}\t \t  \t}]}`), {
        ["__proto__"]: [1, { a: BigInt(digits) }],
      });
    }
    const others = String.raw`[9007199254740991,-9007199254740991,1e20,0.12345678901234567890,12345678901234567890.5,"\"12345678901234567890"]`;
    assert.deepEqual(read(others), JSON.parse(others));
    for (const invalid of ["{12345678901234567890:1}", "012345678901234567890"])
      assert.throws(() => read(invalid));
  });

  test(`${read.name} returns a bigint for every integer in a listed field`, () => {
    const text =
      '{"id":1,"count":2,"lines":[{"id":-3},{"id":[4,null]},{"id":"5"},{"id":1.5},{"id":1e30},{"id":{"a":6}}]}';
    const lines = [{ id: -3n }, { id: [4n, null] }, { id: "5" }, { id: 1.5 }, { id: 1e30 }, { id: { a: 6 } }];
    assert.deepEqual(read(text, ["id", "0"]), { id: 1n, count: 2, lines });
  });
}

test("only the decoding of an input converts tags", () => {
  const text = '{"$set":[9007199254740993]}';
  assert.deepEqual(decode(text), new Set([9007199254740993n]));
  assert.deepEqual(parseJsonExactly(Buffer.from(text)), { $set: [9007199254740993n] });
});

test("a failed decoding does not affect the next value", () => {
  assert.throws(() => decode("{"));
  assert.equal(decodeValue(Buffer.from("9007199254740992")), 2 ** 53);
});
