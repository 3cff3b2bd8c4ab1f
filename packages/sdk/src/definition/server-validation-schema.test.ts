/**
 * Checks the constraints sent to the engine against the original schemas. The engine must never reject a value that the
 * schema accepts.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { decodeValue, HoldfastError } from "@holdfast/protocol";
import { checkInput } from "@holdfast/server/internals";
import * as fc from "fast-check";
import { z } from "zod";

import { toServerSchema } from "./server-validation-schema.ts";

function isRefused(schema: z.ZodType, body: string): boolean {
  const what = { service: "s", handler: "h" };
  try {
    checkInput(Buffer.from(body), undefined, { what, certain: toServerSchema(schema, true) }, 64);
    return false;
  } catch (error) {
    assert.ok(error instanceof HoldfastError && error.code === "input-invalid", String(error));
    return true;
  }
}

const texts = [
  "",
  "a",
  "ab",
  "ABC",
  " a ",
  "5",
  "a,b",
  "😀",
  "é",
  "true",
  "2030-01-01",
  "PT0.5S",
  "ada@example.com",
];
const tagged = [
  { $undefined: true },
  { $number: "NaN" },
  { $date: "2030-01-01T00:00:00.000Z" },
  { $bigint: "5" },
  { $object: [["$date", "a"]] },
];
const leaf = fc.constantFrom<unknown>(null, true, false, 0, 1, -1.5, 5, 1e300, ...texts, ...tagged);
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { depthSize: "small" },
    leaf,
    fc.array(tie("value"), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom("a", "b", "c", "__proto__"), tie("value"), { maxKeys: 3 }),
  ),
}));

const text = fc.constantFrom<() => z.ZodType>(
  z.string,
  () => z.string().min(2),
  () => z.string().max(1),
  () =>
    z
      .string()
      .length(2)
      .regex(/^[a-z]+$/),
  () => z.string().regex(/^[a-z]+$/i),
  () => z.string().regex(/^\p{L}+$/u),
  () => z.string().regex(/^[^a]{2}$/),
  () => z.string().regex(new RegExp(String.raw`^p\p{1}$`)),
  () =>
    z
      .string()
      .trim()
      .toLowerCase()
      .max(2)
      .regex(/^[a-z]+$/),
  () => z.string().normalize().min(1).email(),
  () =>
    z
      .string()
      .check((ctx) => void (ctx.value = "abc"))
      .min(3),
  z.email,
  z.url,
  z.uuid,
  z.iso.date,
  z.iso.duration,
  z.coerce.string,
  z.stringbool,
  () => z.templateLiteral(["a", z.number()]),
);
const other = fc.constantFrom<() => z.ZodType>(
  z.number,
  z.int,
  () => z.number().int().min(1).lt(5).multipleOf(0.5),
  () => z.number().overwrite(Math.round).int(),
  () => z.number().catch(1),
  z.coerce.number,
  z.coerce.date,
  z.coerce.boolean,
  z.boolean,
  z.null,
  z.undefined,
  z.date,
  z.bigint,
  z.nan,
  z.any,
  z.json,
  () => z.literal(["a", 5, null]),
  () => z.literal(undefined),
  () => z.enum({ A: "a", B: 5 }),
  () => z.codec(z.string(), z.number(), { decode: Number, encode: String }),
  () => z.preprocess((input) => (typeof input === "string" ? input.split(",") : input), z.array(z.string())),
  () => z.set(z.string()),
  () => z.custom(() => true),
);
const { schema } = fc.letrec<{ schema: z.ZodType }>((tie) => ({
  schema: fc.oneof(
    { depthSize: "small" },
    text.map((make) => make()),
    other.map((make) => make()),
    tie("schema").map((of) => z.array(of)),
    tie("schema").map((of) => z.array(of).min(1).max(2)),
    tie("schema").map((of) =>
      z
        .array(of)
        .overwrite((list) => list.slice(0, 1))
        .max(1),
    ),
    tie("schema").map((of) => of.optional()),
    tie("schema").map((of) => of.nullable()),
    tie("schema").map((of) => of.default("a")),
    tie("schema").map((of) => of.prefault("a")),
    tie("schema").map((of) => of.catch("a")),
    tie("schema").map((of) => of.readonly()),
    tie("schema").map((of) => of.transform(String)),
    tie("schema").map((of) => z.lazy(() => of)),
    tie("schema").map((of) => z.record(z.string(), of)),
    tie("schema").map((of) => z.tuple([of.optional()], of)),
    fc.tuple(tie("schema"), tie("schema")).map(([a, b]) => z.object({ a, b })),
    fc.tuple(tie("schema"), tie("schema")).map(([a, b]) => z.strictObject({ a, b }).partial({ a: true })),
    fc.tuple(tie("schema"), tie("schema")).map(([a, b]) => z.union([a, b])),
    fc.tuple(tie("schema"), tie("schema")).map(([a, b]) => z.object({ a }).and(z.strictObject({ a, b }))),
    fc
      .tuple(tie("schema"), tie("schema"))
      .map(([a, b]) =>
        z.discriminatedUnion("c", [z.object({ c: z.literal("a"), a }), z.object({ c: z.null(), b })]),
      ),
  ),
}));

describe("the constraints derived from a schema", () => {
  it("never reject a value that the schema accepts, despite coercion, trimming, defaults or length rules", async () => {
    let taken = 0;
    let refused = 0;
    await fc.assert(
      fc.property(schema, fc.option(value, { nil: undefined }), (checks, input) => {
        const body = JSON.stringify(input) ?? "";
        const isTaken = checks.safeParse(decodeValue(Buffer.from(body))).success;
        const isRefusedEarly = isRefused(checks, body);
        taken += Number(isTaken);
        refused += Number(isRefusedEarly);
        assert.ok(!isTaken || !isRefusedEarly, `${JSON.stringify(toServerSchema(checks))} refuses ${body}`);
      }),
      { numRuns: 3_000 },
    );
    assert.ok(taken > 100 && refused > 100, `${taken} taken, ${refused} refused`);
  });

  const Order = z.object({
    id: z.uuid(),
    email: z.email(),
    count: z.int().min(1),
    note: z.string().max(5).optional(),
    kind: z.enum(["new", "again"]),
    lines: z.array(z.object({ name: z.string() })).min(1),
    at: z.date(),
  });
  const order = {
    id: "5b6f5f0e-2f5c-4b44-9d0c-0d5f0a0f4a11",
    email: "ada@example.com",
    count: 1,
    kind: "new",
    lines: [{ name: "tea" }],
    at: 0,
  };
  const wrong = [
    { ...order, id: "5" },
    { ...order, email: "ada" },
    { ...order, count: 0 },
    { ...order, count: 1.5 },
    { ...order, note: "too long" },
    { ...order, note: null },
    { ...order, kind: "old" },
    { ...order, lines: [] },
    { ...order, lines: [{}] },
    { ...order, count: undefined },
    [order],
  ];
  it("reject common invalid values", () => {
    assert.ok(!isRefused(Order, JSON.stringify(order)));
    assert.ok(isRefused(Order, "") && !isRefused(Order.optional(), ""));
    for (const each of wrong) assert.ok(isRefused(Order, JSON.stringify(each)), JSON.stringify(each));
  });

  it("can be derived from recursive schemas", () => {
    const Folder = z.object({
      name: z.string(),
      get folders() {
        return z.array(Folder);
      },
      get above() {
        return Folder.optional();
      },
    });
    assert.ok(isRefused(Folder, '{"folders":[]}'));
    assert.ok(!isRefused(Folder, '{"name":"a","folders":[{"name":"b","folders":[]}]}'));
  });

  it("are undefined for an unknown schema library", () => {
    const foreign = {
      "~standard": { version: 1, vendor: "other", validate: (input: unknown) => ({ value: input }) },
    };
    assert.equal(toServerSchema(foreign, true), undefined);
    assert.equal(toServerSchema(undefined, true), undefined);
  });
});
