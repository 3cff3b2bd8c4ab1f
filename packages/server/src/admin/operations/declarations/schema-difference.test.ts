import assert from "node:assert/strict";
import { it } from "node:test";

import { encodeValue } from "@holdfast/protocol";
import { inProcessEndpoint, object } from "@holdfast/sdk";
import { z } from "zod";

import { schemaDifference, schemaOfStoredValue } from "./schema-difference.ts";

const declared = (value) =>
  inProcessEndpoint([object("cart", { state: { value } }, { get: async () => {} })]).manifest.state.cart
    .value;
const [text, number] = [z.string(), z.number()];
const tree = (label) => {
  const node = z.object({ label, left: z.lazy(() => node).optional(), right: z.lazy(() => node).optional() });
  return node;
};
const variants = (...kinds) =>
  z.union(kinds.map((kind) => z.object({ kind: z.literal(kind), [kind]: text })));

it("accepts a wider type, and describes the reverse change", () => {
  for (const [narrow, wide, difference] of [
    [number, z.union([number, text]), "v no longer accepts the type string"],
    [z.int(), number, "v no longer accepts the type number"],
    [text, text.nullable(), "v no longer accepts the type null"],
    [z.enum(["a"]), z.enum(["b", "a"]), "v accepts fewer values"],
    [z.literal(true), z.boolean(), "v accepts fewer values"],
    [z.object({ a: text }), z.object({ a: text.optional() }), "v.a is now required"],
    [
      z.object({ a: text, b: number.default(0) }),
      z.object({ a: text, b: number.optional() }),
      "v.b is now required",
    ],
    [z.array(z.int()), z.array(number), "v[] no longer accepts the type number"],
    [z.tuple([text, z.int()]), z.tuple([text, number]), "v[] no longer accepts the type number"],
    [z.record(text, z.int()), z.record(text, number), "v.* no longer accepts the type number"],
    [
      z.object({ at: text }),
      z.object({ at: z.union([text, z.date()]) }),
      "v.at no longer accepts the type date",
    ],
    [tree(z.int()), tree(number), "v.label no longer accepts the type number"],
    [variants("a", "b"), variants("c", "b", "a"), "v.a is now required"],
  ] as const) {
    assert.equal(schemaDifference(declared(narrow), declared(wide), "v"), undefined, difference);
    assert.equal(schemaDifference(declared(wide), declared(narrow), "v"), difference);
  }
});

it("reports a removed field only if it was required or may be renamed, or if the reader rejects unknown fields", () => {
  const [empty, a, b] = [{}, { a: text.optional() }, { b: text.optional() }].map((shape) =>
    declared(z.object(shape)),
  );
  assert.equal(schemaDifference(empty, a, "v"), undefined);
  assert.equal(schemaDifference(a, empty, "v"), undefined);
  assert.equal(schemaDifference({ ...a, required: ["a"] }, empty, "v"), "v.a was removed or renamed");
  assert.equal(schemaDifference(a, b, "v"), "v.a was removed or renamed");
  assert.equal(
    schemaDifference(a, { type: "object", additionalProperties: false }, "v"),
    "v.a was removed or renamed",
  );
});

it("compares stored values without quoting them", () => {
  const compare = (value, schema) =>
    schemaDifference(schemaOfStoredValue(encodeValue(value, "v")), declared(schema), "v");
  assert.equal(compare({ secret: 1 }, z.record(text, text)), "v.* no longer accepts the type integer");
  assert.equal(compare({ unused: 1 }, z.object({ note: text.optional() })), undefined);
  assert.equal(
    compare(
      { at: new Date(), n: 1n, note: undefined },
      z.object({ at: z.date(), n: z.bigint(), note: text.optional() }),
    ),
    undefined,
  );
  assert.equal(compare(["$encrypted", "…"], number), undefined);
});

it("treats malformed and endless schemas as unknown", () => {
  for (const schema of [
    null,
    { type: 1 },
    { $ref: "#/missing" },
    { anyOf: [{ $ref: "#" }, { $ref: "#" }] },
  ]) {
    assert.equal(schemaDifference(schema, { type: "string" }, "v"), undefined);
    assert.equal(schemaDifference({ type: "string" }, schema, "v"), undefined);
  }
});
