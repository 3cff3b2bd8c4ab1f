import assert from "node:assert/strict";
import { it } from "node:test";

import { inProcessEndpoint, object } from "@holdfast/sdk";
import { z } from "zod";

import { schemaDifference } from "./schema-difference.ts";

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

const converting = (output) => ({ "~standard": { version: 1, vendor: "other", jsonSchema: { output } } });
for (const [name, schema] of Object.entries({
  "extended types": z.object({ at: z.date(), n: z.bigint().min(1n), map: z.map(text, z.set(text)) }),
  "a bigint default": z.bigint().default(1n),
  "a bigint literal": z.literal(2n ** 70n),
  "a transform": z.object({ n: text.transform(Number), url: z.instanceof(URL) }),
  "a generated default": z.object({ id: text.nullable().default(() => crypto.randomUUID()) }),
  "no converter": { "~standard": { version: 1, vendor: "other" } },
  "a converter that throws": converting(() => assert.fail()),
  "a converter that returns a bigint": converting(() => ({ const: 1n })),
  "no schema": null,
}))
  it(`declares state with ${name} as the same JSON on every start`, () => {
    assert.deepEqual(JSON.parse(JSON.stringify(declared(schema))), declared(schema));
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
