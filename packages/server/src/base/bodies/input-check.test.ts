import assert from "node:assert/strict";
import { it } from "node:test";

import { checkInput } from "./input-check.ts";

const closed = (properties: object) => ({ type: "object", properties, additionalProperties: false });
const schema = closed({ App: { type: "string" }, Owner: closed({ Name: { type: "string" } }) });

function check(value: object): void {
  const input = { what: { service: "shop", handler: "deploy" }, certain: { schema, isRequired: false } };
  checkInput(Buffer.from(JSON.stringify(value)), undefined, input, 10);
}

it("names an unknown field, but not the objects that contain it", () => {
  assert.throws(() => check({ app: 1 }), {
    code: "input-invalid",
    message: /at \/app: Unknown field\.[^(]*$/,
  });
  assert.throws(() => check({ Owner: { name: "ada" } }), {
    message: /at \/Owner\/name: Unknown field\.[^(]*$/,
  });
});

it("does not report a declared field with an invalid value as unknown", () => {
  assert.throws(() => check({ App: 1 }), { message: /at \/App: [^(]*$/ });
  assert.throws(() => check({ App: 1, app: 1 }), { message: /at \/App: .*\(and 1 more\)$/ });
});

function problemsOf(text: string, schema: object): unknown[] {
  const certain = { schema, isRequired: false, usesDefaultCodec: true } as const;
  const input = { what: { service: "shop", handler: "import" }, certain };
  try {
    checkInput(Buffer.from(text), undefined, input, 10);
    return [];
  } catch (error) {
    return error.details.problems.map(({ at }) => at);
  }
}

it("rejects a small body with very many mismatches, and keeps checking later bodies", () => {
  const lines = { properties: { lines: { items: { required: "abcdefgh".split("") } } } };
  const body = (count: number): string =>
    JSON.stringify({ lines: Array.from({ length: count }, () => ({})) });
  assert.deepEqual(problemsOf(body(40_000), lines), Array(8).fill("/lines/0"));
  assert.equal(problemsOf(body(3), lines).length, 20);
});

it("checks every item of a body with very many objects", () => {
  const list = { type: "array", minItems: 260_001, items: { type: "object" } };
  assert.deepEqual(problemsOf(`[${"{},".repeat(260_000)}1]`, list), ["/260000"]);
  assert.deepEqual(problemsOf(`[${"{},".repeat(260_000)}{}]`, list), []);
});

it("has a redacted message without values and without the keys of maps", () => {
  const limits = { type: "object", additionalProperties: { type: "number", maximum: 10 } };
  const certain = { schema: closed({ limits }), isRequired: false };
  const input = { what: { service: "shop", handler: "deploy" }, certain };
  const cases = [
    ['{"limits":{"ada":77}}', /at \/limits\/ada: 77/, /at \/limits\/\*: The value violates "maximum"\.$/],
    ['{"limits":{"ada":"x"}}', /at \/limits\/ada: /, /at \/limits\/\*: .*Expected "number"\.$/],
    ['{"limit":1}', /at \/limit: Unknown/, /at \/limit: Unknown/],
  ] as const;
  for (const [text, message, redactedMessage] of cases)
    assert.throws(() => checkInput(Buffer.from(text), undefined, input, 10), { message, redactedMessage });
});

const note = closed({
  text: { type: "string", maxLength: 2, pattern: "^..$" },
  count: { type: "integer" },
  "a/b~ é": { type: "string" },
  list: { type: "array", items: { type: "string" } },
  owner: { anyOf: [closed({ name: { type: "string", minLength: 2 } }), { type: "null" }] },
});

it("rejects a mismatch that an emoji or a tagged value elsewhere does not explain", () => {
  for (const other of ['"text":"😀"', '"text":"\\ud83d\\ude00"', '"text":"$5"', '"text":{"$date":null}']) {
    assert.deepEqual(problemsOf(`{${other},"count":"1"}`, note), ["/count"], other);
    assert.deepEqual(problemsOf(`{${other},"cuont":1}`, note), ["/cuont"], other);
    assert.deepEqual(problemsOf(`{${other}}`, { ...note, required: ["count"] }), [""], other);
    assert.ok(problemsOf(`{${other},"owner":{"nmae":"ada"}}`, note).includes("/owner/nmae"), other);
  }
  assert.deepEqual(problemsOf('{"$schema":"a","count":1}', note), ["/$schema"]);
  assert.deepEqual(problemsOf('{"count":"$5"}', note), ["/count"]);
  assert.deepEqual(problemsOf('{"list":["$5",5]}', note), ["/list/1"]);
  assert.deepEqual(problemsOf('{"text":"$50"}', note), ["/text", "/text"]);
});

it("leaves tagged values, and the lengths and patterns of a body with an emoji, to the handler", () => {
  for (const text of [
    '{"text":"😀"}',
    '{"owner":{"name":"😀"}}',
    '{"owner":{"name":{"$url":"https://example.com"}}}',
    '{"count":{"$bigint":"1"}}',
    '{"a/b~ é":{"$bytes":""}}',
    '{"list":["$codec",{}]}',
    '{"list":[{"$date":null}]}',
    '{"removed":{"$undefined":true}}',
    '{"$object":[["count",1]]}',
    '["$encrypted","v1","key","AAAA"]',
  ])
    assert.deepEqual(problemsOf(text, note), [], text);
  assert.deepEqual(problemsOf('"😀"', { not: { maxLength: 1 } }), []);
});
