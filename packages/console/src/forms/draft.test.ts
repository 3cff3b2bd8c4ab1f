/** Tests that a form has the fields of a zod schema and validates each of them. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { z } from "zod";

import { newFormDraft, EMPTY_FORM_DRAFT, parseFormDraft, type FormDraft } from "./draft.ts";
import { schemaToField, type FieldSpec } from "./schema-fields.ts";

const order = z.object({
  ok: z.boolean().describe("Ship it?"),
  percent: z.int().min(1).max(100),
  plan: z.enum(["small", "large"]).optional(),
  note: z.string().max(5).optional(),
  to: z.object({ name: z.string(), "a/b": z.string().optional() }).optional(),
  how: z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("now") }),
    z.object({ kind: z.literal("later"), hours: z.number() }),
  ]),
  tags: z.array(z.string()).optional(),
  mail: z.string().nullable(),
});
const field = schemaToField(z.toJSONSchema(order, { io: "input" }));

function entered(texts: Readonly<Record<string, string | FormDraft>>): FormDraft {
  const parts = Object.fromEntries(
    Object.entries(texts).map(([name, text]) => [
      name,
      typeof text === "string" ? { text, parts: {} } : text,
    ]),
  );
  return { text: "", parts: { ...newFormDraft(field).parts, ...parts } };
}

test("each property gets a field of the matching kind", () => {
  assert.equal(field.kind, "group");
  const kinds = field.kind === "group" ? field.fields.map((each) => [each.name, each.field.kind]) : [];
  assert.deepEqual(kinds, [
    ["ok", "choice"],
    ["percent", "number"],
    ["plan", "choice"],
    ["note", "text"],
    ["to", "group"],
    ["how", "variants"],
    ["tags", "json"],
    ["mail", "variants"],
  ]);
  assert.equal(field.kind === "group" && field.fields[0]?.field.hint, "Ship it?");
});

test("the entered input becomes a valid value, without the omitted fields", () => {
  const later = {
    text: "1",
    parts: { 1: { text: "", parts: { kind: { text: "0", parts: {} }, hours: { text: "2.5", parts: {} } } } },
  };
  const mail = { text: "0", parts: { 0: { text: "a@b", parts: {} } } };
  const { value, problems } = parseFormDraft(
    field,
    entered({ ok: "0", percent: " 50 ", how: later, tags: '["x"]', mail }),
  );
  assert.deepEqual([...problems], []);
  assert.deepEqual(value, {
    ok: true,
    percent: 50,
    how: { kind: "later", hours: 2.5 },
    tags: ["x"],
    mail: "a@b",
  });
  assert.deepEqual(order.parse(value), value);
});

test("each field reports its own validation problem", () => {
  const to = { text: "", parts: { "a/b": { text: "x", parts: {} } } };
  const { problems } = parseFormDraft(field, entered({ percent: "250", note: "too long", to, tags: "x" }));
  assert.deepEqual(Object.fromEntries(problems), {
    "/ok": "Select a value.",
    "/percent": "The value must be at most 100.",
    "/note": '"too long" has more than 5 characters.',
    "/to/name": "This field is required.",
    "/how": "Select a value.",
    "/tags": 'Invalid JSON. Strings need double quotes, as in "yes".',
    "/mail": "This field is required.",
  });
  for (const [text, expected] of [
    ["abc", '"abc" is not a number.'],
    ["2.5", "2.5 is not an integer."],
    ["0", "The value must be at least 1."],
  ] as const)
    assert.equal(parseFormDraft(field, entered({ percent: text })).problems.get("/percent"), expected);
});

test("anything that a schema does not describe is entered as JSON, and no schema causes an error", () => {
  const tree: unknown = {
    $defs: { t: { type: "object", properties: { t: { $ref: "#/$defs/t" } } } },
    $ref: "#/$defs/t",
  };
  const deep = schemaToField(tree);
  let inner: FieldSpec | undefined = deep;
  for (let depth = 0; inner?.kind === "group"; depth++) {
    assert.ok(depth < 5);
    inner = inner.fields[0]?.field;
  }
  assert.equal(inner?.kind, "json");
  const odd = [
    undefined,
    true,
    false,
    null,
    7,
    {},
    { $ref: "#" },
    { $ref: "https://example.com" },
    { type: "array" },
    { anyOf: [] },
    { enum: [] },
  ];
  for (const schema of odd) {
    const { kind } = schemaToField(schema);
    assert.ok(kind === "json" || kind === "choice", JSON.stringify(schema));
  }
  assert.equal(parseFormDraft(schemaToField(undefined), EMPTY_FORM_DRAFT, false).value, undefined);
});

test("a field keeps every digit of a number", () => {
  for (const [type, text, expected] of [
    ["integer", "9223372036854775807", "9223372036854775807"],
    ["integer", "1e3", "1000"],
    ["integer", "000", "0"],
    ["integer", "1.00000000000000000001", undefined],
    ["number", " +.12345678901234567891", "0.12345678901234567891"],
    ["number", "-.", undefined],
    ["array", "[9007199254740993]", "[9007199254740993]"],
  ])
    assert.equal(
      JSON.stringify(parseFormDraft(schemaToField({ type }), { ...EMPTY_FORM_DRAFT, text }).value),
      expected,
    );
});
