import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeValue, encodeValue, VALUE_TYPE_TAGS } from "@holdfast/protocol";
import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

const vectors = readProtocolVectors("values") as {
  tagged: Array<{ encoded: string; plain?: string }>;
  escaped: Array<{ encoded: string; plain: string }>;
  ordinary: string[];
  invalid: string[];
  numbers: Array<{ type: "integer" | "float"; decimal: string; encoded: string }>;
};

const decode = (text: string): unknown => decodeValue(Buffer.from(text));
const encode = (value: unknown): string => Buffer.from(encodeValue(value)).toString();

/** Converts a native value to the plain form of docs/reference/protocol.md. Dates and URLs convert themselves. */
function toPlainForm(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return Number(value);
  if (value instanceof Set) return [...value];
  if (value instanceof RegExp) return [value.source, value.flags];
  if (value instanceof Error) return { name: value.name, message: value.message };
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer).toString("base64");
  if (!(value instanceof Map)) return value;
  const names = [...value.keys()].filter((key) => ["string", "number"].includes(typeof key)).map(String);
  return new Set(names).size === value.size ? Object.fromEntries(value) : [...value];
}

test("every tag has vectors", () => {
  for (const tag of VALUE_TYPE_TAGS)
    for (const list of [vectors.tagged, vectors.escaped])
      assert.ok(
        list.some(({ encoded }) => encoded.includes(`"${tag}"`)),
        tag,
      );
});

test("tagged values match the vectors", () => {
  for (const { encoded, plain } of vectors.tagged) {
    const value = decode(encoded);
    if (typeof value === "bigint" || plain === undefined) assert.equal(encode(value), encoded);
    if (plain === undefined) continue;
    for (const copy of [value, decode(encode(value))]) {
      const actual: unknown = typeof copy === "number" ? copy : JSON.parse(JSON.stringify(copy, toPlainForm));
      assert.deepEqual(actual, JSON.parse(plain), encoded);
    }
  }
});

test("objects that look like tagged values are escaped", () => {
  for (const { encoded, plain } of vectors.escaped) {
    assert.equal(encode(JSON.parse(plain)), encoded);
    assert.deepEqual(decode(encoded), JSON.parse(plain));
  }
});

test("ordinary data is unchanged", () => {
  for (const text of vectors.ordinary) {
    assert.deepEqual(decode(text), JSON.parse(text));
    assert.deepEqual(decode(encode(JSON.parse(text))), JSON.parse(text));
  }
});

test("a tag with invalid content is read as ordinary data", () => {
  for (const text of vectors.invalid) assert.deepEqual(decode(text), JSON.parse(text));
});

test("only marked integers become bigints", () => {
  for (const { type, decimal, encoded } of vectors.numbers) {
    const isNumber = type === "float" || Number.isSafeInteger(Number(decimal));
    const expected = isNumber ? Number(decimal) : BigInt(decimal);
    assert.equal(decode(encoded), expected);
    assert.deepEqual(decode(`{"a":[${encoded}]}`), { a: [expected] });
    assert.equal(encode(expected), isNumber ? encoded : `{"$bigint":"${decimal}"}`);
  }
});
