import assert from "node:assert/strict";
import { test } from "node:test";

import { addedFieldWarnings } from "./added-field-warnings.ts";

const pointer = { type: ["boolean", "null"], "x-holdfast-pointer": true };
const struct = (properties: object) => ({ type: "object", properties, additionalProperties: false });
const slice = (items: object) => ({ type: ["array", "null"], items });
const map = (additionalProperties: object) => ({ type: ["object", "null"], additionalProperties });
const withInput = (schema: object) => ({
  evolvesStructs: true,
  services: [{ name: "apps", handlers: [{ name: "set", certain: { input: { schema } } }] }],
});

function addedFields(before: object, after: object): unknown[] {
  const warnings = addedFieldWarnings(withInput(before), withInput(after), "apps");
  return warnings.map((text) => /^the input of apps\/set adds the (.*?".*?")/.exec(text)?.[1]);
}

test("only an added field with an ambiguous zero value is reported", () => {
  const plain = {
    text: { type: "string" },
    list: slice(struct({ pointer })),
    at: { default: "0001-01-01T00:00:00Z" },
  };
  const ambiguous = {
    flag: pointer,
    counts: map({}),
    id: { default: "0" },
    inner: struct({ flag: pointer }),
  };
  assert.deepEqual(addedFields(struct({ pointer }), struct({ pointer, ...plain, ...ambiguous })), [
    'pointer field "flag"',
    'map field "counts"',
    'field "id"',
    'pointer field "inner/flag"',
  ]);
});

test("a field of a nested, recursive struct is reported once", () => {
  const self = { $ref: "#/$defs/type1" };
  const tree = (fields: object) => ({
    ...slice(map(self)),
    $defs: { type1: struct({ parts: slice(self), ...fields }) },
  });
  assert.deepEqual(addedFields(tree({}), tree({ flag: pointer })), ['pointer field "*/*/flag"']);
});

test("a pointer field in declared state is reported", () => {
  const [before, after] = [{}, { flag: pointer }].map((fields) => ({
    ...withInput({}),
    state: { apps: { live: struct(fields) } },
  }));
  assert.match(
    addedFieldWarnings(before, after, "apps").join(),
    /^the state "live" adds the pointer field "flag"/,
  );
});
