import assert from "node:assert/strict";
import { test } from "node:test";

import { z } from "zod";

import { curlCommand, shellQuote } from "./curl-command.ts";
import { sampleOfSchema } from "./schema-sample.ts";

test("a sample has the required properties with the right types", () => {
  const schema = z.object({
    app: z.string(),
    replicas: z.number().int().min(2),
    region: z.enum(["eu", "us"]),
    at: z.iso.datetime(),
    owner: z.email(),
    tags: z.array(z.string()),
    nested: z.object({ on: z.boolean() }),
    mode: z.literal("fast"),
    maybe: z.string().nullable(),
    left: z.string().optional(),
  });
  const sample = sampleOfSchema(z.toJSONSchema(schema));
  assert.deepEqual(sample, {
    app: "app",
    replicas: 2,
    region: "eu",
    at: "2030-01-01T12:00:00Z",
    owner: "ada@example.com",
    tags: ["tag"],
    nested: { on: true },
    mode: "fast",
    maybe: "maybe",
  });
  schema.parse(sample);
});

test("unions, tuples, references and intersections are followed", () => {
  const schema = z.intersection(
    z.object({ pair: z.tuple([z.string(), z.number()]) }),
    z.object({ either: z.union([z.object({ a: z.literal(1) }), z.object({ b: z.literal(2) })]) }),
  );
  schema.parse(sampleOfSchema(z.toJSONSchema(schema)));
  const reference = {
    $defs: { name: { type: "string", minLength: 6 } },
    type: "object",
    properties: { who: { $ref: "#/$defs/name" } },
  };
  assert.deepEqual(sampleOfSchema(reference), { who: "whoxxx" });
});

test("samples respect patterns, bounds and lengths", () => {
  const patterns = [
    /^ord_[0-9a-f]{8}$/,
    /^[A-Z]{2}\d{2,}(?:-\w+)?$/,
    /^(eu|us)-\p{Lu}+\.$/u,
    /^\+[1-9]\d*$/,
    /^[^a-z]\b/,
  ];
  const tree = z.object({
    name: z.string(),
    get children() {
      return z.array(tree);
    },
  });
  for (const schema of [
    ...patterns.map((pattern) => z.string().regex(pattern)),
    z.string().regex(/^\d+$/).min(6),
    z.string().startsWith("sk_"),
    z.ulid(),
    z.base64(),
    z.number().gt(0).lt(1),
    z.number().negative(),
    z.int().max(-3).multipleOf(2),
    z.array(z.number()).min(5),
    z.array(z.number()).max(0),
    z.record(z.enum(["eu", "us"]), z.number()),
    tree,
  ])
    schema.parse(sampleOfSchema(z.toJSONSchema(schema)));
  assert.deepEqual(sampleOfSchema({ type: "array", items: [{ type: "string" }, { type: "integer" }] }), [
    "text",
    1,
  ]);
  assert.equal(sampleOfSchema({ type: "string", pattern: "(?P<of>python" }), "text");
});

test("a handler that does not accept JSON is called with its own content type", () => {
  const lineFor = (inputContentType) =>
    curlCommand("http://h", { name: "s", kind: "service" }, { name: "go", inputContentType });
  assert.equal(
    lineFor("application/proto"),
    "curl http://h/s/go -H 'content-type: application/proto' --data-binary @FILE",
  );
  assert.equal(lineFor("*/*"), "curl http://h/s/go --json '{}'");
});

test("sampling a recursive schema terminates", () => {
  const node = { $ref: "#" };
  const tree = { type: "object", properties: { left: node, right: node }, required: ["left", "right"] };
  assert.equal(typeof sampleOfSchema(tree), "object");
  assert.deepEqual(sampleOfSchema({ $ref: "#" }), {});
  assert.deepEqual(sampleOfSchema({ $ref: "https://elsewhere" }), {});
});

test("schemas with few or no constraints still produce a sample", () => {
  assert.deepEqual(sampleOfSchema(true), {});
  assert.deepEqual(sampleOfSchema({}), {});
  assert.equal(sampleOfSchema({ type: ["null", "string"] }), "text");
  assert.equal(sampleOfSchema({ type: "null" }), null);
  assert.equal(sampleOfSchema({ default: 3, type: "number" }), 3);
  assert.equal(sampleOfSchema({ type: "integer", exclusiveMinimum: 5, multipleOf: 4 }), 8);
  assert.equal(sampleOfSchema(false), undefined);
});

test("the curl command can be pasted into a shell", () => {
  const handler = { name: "add", inputSchema: { const: "it's" } };
  assert.equal(
    curlCommand("http://127.0.0.1:8080", { name: "counter", kind: "object" }, handler),
    String.raw`curl http://127.0.0.1:8080/counter/some-key/add --json '"it'\''s"'`,
  );
  assert.equal(
    curlCommand("http://h", { name: "s", kind: "service" }, { name: "go", inputSchema: false }),
    "curl -X POST http://h/s/go",
  );
  assert.equal(shellQuote("$HOME `x`"), "'$HOME `x`'");
});
