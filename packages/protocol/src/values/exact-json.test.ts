import assert from "node:assert/strict";
import { it } from "node:test";

import * as fc from "fast-check";

import {
  isSameJson,
  unsafeJsonNumbers,
  parseExactJson,
  stringifyExactJson,
  stringifyMarkedJson,
  tagLossyIntegers,
} from "./exact-json.ts";
import { decodeValue } from "./value-decoder.ts";

const MARKED =
  '{"a":[1.0,9007199254740993\t \t  \t,1152921504606847000,"2",-1152921504606847000\t \t  \t],"b":9007199254740993}';

it("decodes an integer as a bigint only if it is large and has the mark", () => {
  const decode = (text: string) => decodeValue(Buffer.from(text));
  assert.deepEqual(decode(MARKED), {
    a: [1, 9007199254740993n, 2 ** 60, "2", -1152921504606847000n],
    b: 2 ** 53,
  });
  assert.deepEqual(decode("[\t9007199254740993,9007199254740991\t \t  \t,1e20\t \t  \t]"), [
    2 ** 53,
    2 ** 53 - 1,
    1e20,
  ]);
});

it("does not mistake indentation for the mark", () => {
  const value = { a: { b: { id: 2 ** 60 } } };
  for (const indent of ["\t", "\t ", " \t", "\t  "]) {
    const text = JSON.stringify(value, undefined, indent).replaceAll("\n", "");
    assert.deepEqual(decodeValue(Buffer.from(text)), value);
  }
});

it("keeps the marks of integers for a decoder, and omits them for display", () => {
  assert.equal(stringifyMarkedJson([NaN, 1, parseExactJson(MARKED)]), `[null,1,${MARKED}]`);
  assert.equal(stringifyExactJson(parseExactJson(MARKED)), MARKED.replaceAll("\t \t  \t", ""));
});

it("tags only the integers that parsing would round", () => {
  const kept =
    '"9007199254740993","\\"9007199254740993",9007199254740992,0.12345678901234567890,1e21,09007199254740993';
  assert.equal(
    tagLossyIntegers(`[9007199254740993,${kept},-9223372036854775807]`),
    `[{"$bigint":"9007199254740993"},${kept},{"$bigint":"-9223372036854775807"}]`,
  );
});

it("writes back the values that it has read", () => {
  for (const text of [
    "18446744073709551615",
    "[-9223372036854775808,0.1234567890123456789012,1e400,1E-400,1.0,-0,7,true,null]",
    '{"__proto__":{"a":1.10},"rawJSON":"1","toJSON":1,"\\\\":"\\"1.0"}',
    '[{"$bigint":"007"},{"$date":"2026-01-01"},{"$set":[1,1]},{"$undefined":true}]',
    '[{ "$bytes":"aGk="},{"$bytes":"aGk="}]',
  ])
    assert.equal(stringifyExactJson(parseExactJson(text)), text);
});

it("keeps a Buffer apart from other bytes in indented text", () => {
  const text =
    '[{"a":"{\\"$bytes\\":","$bytes":""},{"$bytes":{ "$bytes":"aGk="}},{"$bytes":"aGk="},{ "$bytes":""},1.0]';
  const indented = stringifyExactJson(parseExactJson(text), 2);
  assert.match(indented, /^\[\n {2}\{/);
  assert.equal(stringifyExactJson(parseExactJson(indented)), text);
});

it("agrees with JSON.parse on all other values", async () => {
  const agrees = fc.property(fc.jsonValue(), fc.nat(2), (value, indent) => {
    const text = JSON.stringify(value, undefined, indent);
    assert.deepEqual(parseExactJson(`[${text}, 1.0]`)[0], JSON.parse(text));
  });
  await fc.assert(agrees, { seed: 1, numRuns: 500 });
  assert.throws(() => parseExactJson("[1.0 2]"), SyntaxError);
});

it("compares numbers by their exact value", () => {
  for (const [a, b, expected] of [
    ['{"a":1.0,"b":[0.50,100]}', '{"b":[5e-1,1E2],"a":1}', true],
    ["9007199254740993", "9007199254740992", false],
    ["1e400", "1e401", false],
    ["-1.0", "1", false],
    ["1.0", '{"rawJSON":"1.0"}', false],
  ])
    assert.equal(isSameJson(parseExactJson(a), parseExactJson(b)), expected, a);
});

it("finds the numbers that are too large for a JavaScript handler", () => {
  const text = '["9007199254740995",9007199254740992,-9007199254740993,0.12345678901234567890,1e400]';
  assert.deepEqual(unsafeJsonNumbers(text), ["-9007199254740993", "1e400"]);
});
