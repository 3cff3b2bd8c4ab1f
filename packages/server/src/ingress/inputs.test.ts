/**
 * Tests that the ingress accepts every input that a handler's schema accepts, and reports a rejected input to the caller
 * without retries.
 */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";

import { handler, service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { QueryHarness } from "../sql/testing/query-harness.ts";
import { assertProblem, send, type HarnessResponse, type HarnessRequest } from "./testing/ingress-harness.ts";

/** Builds a schema like those of libraries other than zod, whose JSON Schema is stricter than what they actually accept. */
function foreign<Output>(take: (value: unknown) => Output | undefined, jsonSchema: object) {
  return {
    "~standard": {
      version: 1 as const,
      vendor: "other",
      validate: (input: unknown) => {
        validated.push(input);
        const value = take(input);
        return value === undefined
          ? { issues: [{ message: "no", path: ["a", { key: "b/c" }, 0] }] }
          : { value };
      },
      jsonSchema: { input: () => jsonSchema, output: () => jsonSchema },
    },
  };
}
const validated: unknown[] = [];

const samples: Readonly<Record<string, readonly [schema: z.ZodType, given: unknown, taken: unknown]>> = {
  coerced: [z.coerce.number(), "5", 5],
  preprocessed: [
    z.preprocess((input) => (typeof input === "string" ? input.split(",") : input), z.array(z.string())),
    "a,b",
    ["a", "b"],
  ],
  cleaned: [z.string().trim().toLowerCase().max(15).email(), "   Ada@example.com  ", "ada@example.com"],
  flags: [z.string().regex(/^[a-z]+$/i), "ABC", "ABC"],
  url: [z.url(), "https://example.com/?q=a|b", "https://example.com/?q=a|b"],
  duration: [z.iso.duration(), "PT0.5S", "PT0.5S"],
  lenient: [z.object({ size: z.number().catch(1) }), { size: "big" }, { size: 1 }],
  filled: [
    z.object({ size: z.number().default(1), at: z.date().nullable() }),
    { at: null },
    { size: 1, at: null },
  ],
  date: [z.date(), { $date: "2030-01-01T00:00:00.000Z" }, { $date: "2030-01-01T00:00:00.000Z" }],
  bytes: [z.instanceof(Uint8Array), { $bytes: "aGk=" }, { $bytes: "aGk=" }],
  bigint: [z.bigint(), { $bigint: "9007199254740993" }, { $bigint: "9007199254740993" }],
  optional: [z.string().optional(), undefined, undefined],
  sparse: [z.array(z.string().optional()), ["a", { $undefined: true }], ["a", { $undefined: true }]],
  union: [z.union([z.object({ a: z.string() }), z.string().transform(Number)]), "7", 7],
};
const question = Promise.withResolvers<string>();
const checks = service("Checks", {
  ask: async (ctx) => {
    const { id, promise } = ctx.awakeable(z.object({ yes: z.boolean() }));
    await ctx.run("ask", () => question.resolve(id));
    return promise;
  },
  ...Object.fromEntries(
    Object.entries(samples).map(([name, [input]]) => [
      name,
      handler({ input }, async (_ctx, value) => value),
    ]),
  ),
  foreign: handler(
    { input: foreign((input) => (input === "no" ? undefined : Number(input)), { type: "number" }) },
    async (_ctx, value) => value,
  ),
  refined: handler(
    { input: z.object({ to: z.string().refine((to) => to !== "nobody", "nobody is there") }) },
    async (_ctx, { to }) => to,
  ),
});
const approval = workflow(
  "Approval",
  { input: z.object({ days: z.coerce.number() }), promises: { by: z.object({ name: z.string().trim() }) } },
  async (ctx, { days }) => `${(await ctx.promise("by")).name} for ${days}`,
);

const { server } = await QueryHarness.start({ after }, [checks, approval]);

const call = (path: string, init: HarnessRequest = {}): Promise<HarnessResponse> =>
  send(server.ingressUrl + path, init);

describe("an input that the schema accepts", () => {
  for (const [name, [, input, taken]] of Object.entries(samples)) {
    it(`is accepted, and the handler gets the schema's output: ${name}`, async () => {
      const response = await call(`/Checks/${name}`, input === undefined ? {} : { json: input });
      assert.deepEqual([response.status, response.json], [200, taken], response.text);
      const sent = await call(`/Checks/${name}/send`, input === undefined ? {} : { json: input });
      assert.equal(sent.status, 202, sent.text);
    });
  }

  it("arrives intact if it is large, and its result stays readable", async () => {
    const texts = [33_000, 65_536, 200_000].map((size) => "".padEnd(size, `${size},`));
    const echo = (json: string): Promise<HarnessResponse> =>
      call("/Checks/optional", { json, headers: { "idempotency-key": `large-${json.length}` } });
    for (const round of ["first", "repeated"]) {
      const responses = await Promise.all(texts.map(echo));
      assert.ok(
        responses.every(({ json }, index) => json === texts[index]),
        round,
      );
    }
  });

  it("is accepted regardless of the JSON Schema that its library generates", async () => {
    assert.equal((await call("/Checks/foreign", { json: "5" })).json, 5);
  });
});

describe("an input that the schema rejects", () => {
  it("gets 400 with every invalid location, even if only the handler can detect it, and is validated once", async () => {
    validated.length = 0;
    const problem = assertProblem(
      await call("/Checks/foreign", { json: "no" }),
      400,
      "input-invalid",
      "invocation",
    );
    assert.deepEqual(problem.details?.["problems"], [{ at: "/a/b~1c/0", message: "no" }]);
    assert.match(problem.message, /Checks\/foreign: a\.b\/c\[0\]: no/);
    assert.deepEqual(validated, ["no"]);
    const refined = await call("/Checks/refined", { json: { to: "nobody" } });
    assertProblem(refined, 400, "input-invalid", "invocation");
    assert.deepEqual(refined.json.details.problems, [{ at: "/to", message: "nobody is there" }]);
    // Only the handler can read an encrypted input.
    const encrypted = await call("/Checks/refined", { json: ["$encrypted", "v1", "key", "AAAA"] });
    assertProblem(encrypted, 400, "input-invalid", "invocation");
  });

  it("leaves an awakeable pending if it is definitely invalid", async () => {
    const response = call("/Checks/ask");
    const path = `/restate/awakeables/${await question.promise}/resolve`;
    // The step has run, but the record that holds the awakeable's schema may not have been applied yet.
    await call("/Checks/refined", { json: { to: "nobody" } });
    assertProblem(await call(path, { json: { yes: "no" } }), 400, "input-invalid");
    assert.equal((await call(path, { json: { yes: true } })).json.status, "accepted");
    assert.deepEqual((await response).json, { yes: true });
  });

  it("starts nothing if it is definitely invalid: a send is rejected, and a workflow's key stays free", async () => {
    assertProblem(await call("/Checks/refined/send", { json: { to: 5 } }), 400, "input-invalid");
    assertProblem(await call("/Approval/a/run", { json: [] }), 400, "input-invalid");
    assertProblem(await call("/Approval/a/run"), 400, "input-invalid");
    assert.equal((await call("/Approval/a/run/send", { json: { days: "3" } })).json.status, "Accepted");
    const promise = "/restate/promises/Approval/a/by/resolve";
    assertProblem(await call(promise, { json: { name: 5 } }), 400, "input-invalid");
    assert.equal((await call(promise, { json: { name: " Ada " } })).json.settled, "now");
    const attached = await call("/restate/workflow/Approval/a/attach", { method: "GET" });
    assert.equal(attached.json, "Ada for 3");
  });
});
