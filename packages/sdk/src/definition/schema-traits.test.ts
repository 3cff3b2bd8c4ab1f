import assert from "node:assert/strict";
import { it } from "node:test";

import { z } from "zod";

import { toJsonSchema } from "./json-schema.ts";
import { schemaTraits } from "./schema-traits.ts";

const order = (itemsMin = 1) =>
  z.object({
    items: z.array(z.string()).min(itemsMin),
    id: z.string().default(() => String(Math.random())),
    at: z.string().default(() => new Date().toISOString()),
    currency: z.string().default("EUR"),
  });

it("a fingerprint depends on the structure, but not on usage or on generated defaults", () => {
  const used = order();
  used.parse({ items: ["pen"] });
  assert.equal(schemaTraits(used).fingerprint, schemaTraits(order()).fingerprint);
  const others = [
    order(),
    order(2),
    order().omit({ id: true }),
    z.lazy(() => order()),
    z.lazy(() => order(2)),
  ];
  assert.equal(new Set(others.map((schema) => schemaTraits(schema).fingerprint)).size, others.length);
});

it("an infinitely recursive schema has a stable fingerprint", () => {
  const tree = (): z.ZodType => z.object({ left: z.lazy(tree), right: z.lazy(tree) });
  assert.equal(schemaTraits(tree()).fingerprint, schemaTraits(tree()).fingerprint);
});

it("every kind of user-defined function is detected", () => {
  assert.equal(schemaTraits(z.object({ mail: z.email().max(80) })).callsUser, false);
  const text = z.string();
  for (const inner of [
    text.refine(() => true),
    text.superRefine(() => {}),
    text.transform(String),
    text.catch(String),
    z.custom(() => true),
  ])
    assert.equal(schemaTraits(z.object({ inner })).callsUser, true);
});

it("the JSON Schema omits random and time-based defaults", () => {
  const { properties } = toJsonSchema(order(), "input");
  assert.deepEqual(
    [properties.id.default, properties.at.default, properties.currency.default],
    [undefined, undefined, "EUR"],
  );
});
