import assert from "node:assert/strict";
import { test } from "node:test";

import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

import { canonicalStructText, isUntypedZero } from "./struct-values.ts";
import { bytesOf } from "./testing/manifest-builders.ts";

const SELF = { $ref: "#/$defs/type1" };
const properties = {
  count: { type: "integer" },
  id: { type: "string", default: "0" },
  flag: { type: ["boolean", "null"], "x-holdfast-pointer": true },
  old: { "x-holdfast-removed": true },
  extra: {},
  parts: { type: ["array", "null"], items: { anyOf: [SELF, { type: "null" }] } },
  byName: { type: ["object", "null"], additionalProperties: SELF },
};
const schema = { ...SELF, $defs: { type1: { type: "object", properties, additionalProperties: false } } };
const canonical = (text: string) => canonicalStructText(schema, bytesOf(text));

test("the zero values of unknown fields match the vectors", () => {
  const { zero, data } = readProtocolVectors("zero-values") as Record<"zero" | "data", unknown[]>;
  assert.deepEqual(
    [...zero, ...data].filter((value) => isUntypedZero(value)),
    zero,
  );
});

test("zero and removed struct fields equal absent ones", () => {
  assert.equal(canonical('{"count":0,"id":"0","flag":null,"old":5,"parts":[],"constructor":""}'), "{}");
  assert.equal(
    canonical('{"parts":[{"count":0}],"byName":{"a":{"id":"0"}}}'),
    '{"byName":{"a":{}},"parts":[{}]}',
  );
});

test("pointers, untyped values and every digit count", () => {
  for (const text of ['{"flag":false}', '{"extra":0}', '{"extra":{"a":0}}', '{"unknown":1}'])
    assert.equal(canonical(text), text);
  for (const text of ['{"extra":1e999}', '{"unknown":1e-999}']) assert.notEqual(canonical(text), "{}");
  assert.notEqual(canonical('{"count":9007199254740993}'), canonical('{"count":9007199254740992}'));
});

test("invalid, deep and large values have no canonical text", () => {
  for (const text of ["", "{", "[".repeat(100) + "]".repeat(100), `"${"a".repeat(300_000)}"`])
    assert.equal(canonical(text), undefined);
});
