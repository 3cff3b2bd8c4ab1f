import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { hashBytes } from "./hash.ts";
import { hashJson } from "./json-hash.ts";

const bytesOf = (text) => new TextEncoder().encode(text);
const hashOf = (text) => hashJson(bytesOf(text));

/** Each row lists different serializations of one value. */
const VALUES = [
  ['{"a":1,"b":[2,3]}', ' {\r\n\t"b" : [ 2 , 3 ] , "\\u0061" : 1 } '],
  ['{"a":7,"b":[2,3],"a":1}'],
  ['{"a":1,"b":[3,2]}'],
  ['{"a":7,"b":[2,3]}'],
  ['{"a":1,"b":[2,3],"a":7}'],
  ['{"a":1,"b":2}'],
  ['{"a":2,"b":1}'],
  ['{"a":"b"}'],
  ['{"b":"a"}'],
  ['["a","b"]'],
  ['["ab"]'],
  ["[[1],2]"],
  ["[[1,2]]"],
  ["[1,[2]]"],
  ['"é/€😀\\n"', '"\\u00E9\\/\\u20ac\\ud83d\\ude00\\u000a"'],
  ['"\\ud83d"', '"\\uD83D"'],
  ['"\\ud83e"'],
  ['"a b"'],
  ['"a  b"'],
  ["100", "100.0", "1e2", "1.00E+2", "0.01e4", "1000e-1"],
  ["10"],
  ["1", "1.0"],
  ["-1"],
  ['"1"'],
  ["0.1", "0.10", "1e-1"],
  ["1.01"],
  ["10.1"],
  ["11"],
  ["0", "0.0", "0e5"],
  ["9007199254740992"],
  ["9007199254740993", "9007199254740993.0"],
  ["0.1000000000000000000001"],
  ["1e400"],
  ["1e401"],
  ...["true", "false", "null", "[]", "{}", '""', "[[]]", "[{}]", "[null]"].map((text) => [
    text,
    ` ${text}\n`,
  ]),
];

test("all serializations of a value have the same hash, and different values have different hashes", () => {
  for (const spellings of VALUES) assert.equal(new Set(spellings.map(hashOf)).size, 1, spellings[0]);
  assert.equal(new Set(VALUES.map(([text]) => hashOf(text))).size, VALUES.length);
});

test("the hash of a value does not depend on whitespace, escapes or key order", async () => {
  const reversed = (_, value) =>
    value?.constructor === Object ? Object.fromEntries(Object.entries(value).toReversed()) : value;
  const escape = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: "binary" }), (value) => {
      const text = JSON.stringify(value);
      assert.equal(hashOf(JSON.stringify(value, reversed, 2).replace(/[^\n -~]/g, escape)), hashOf(text));
      assert.notEqual(hashOf(text), hashBytes(bytesOf(text)), "it was read as JSON");
    }),
  );
});

test("similar values have different hashes", () => {
  const hashes = new Set();
  for (let a = 0; a < 300; a++)
    for (let b = 0; b < 300; b++) hashes.add(hashOf(`{"from":${a},"to":${b}}`)).add(hashOf(`[${a},${b}]`));
  assert.equal(hashes.size, 2 * 300 * 300);
});

test("input that is not JSON or is nested too deeply is hashed as bytes", () => {
  const deep = "[".repeat(100_000) + "]".repeat(100_000);
  const broken = [
    "",
    " ",
    "01",
    "1.",
    "-",
    "1e",
    "1 2",
    "[1,]",
    "[1",
    '{"a"}',
    "{1:2}",
    '"a',
    "tru",
    "nulls",
  ];
  for (const text of [...broken, '"\\x"', '"\\u12g4"', '"\\', '"\n"', "1e1234567890", deep])
    assert.equal(hashOf(text), hashBytes(bytesOf(text)), text.slice(0, 20));
});

test("the hash never changes, because it is compared with stored hashes", () => {
  assert.equal(hashOf('{"a":[1.5,"é",true,null],"b":{}}'), 5025969626661518);
});
