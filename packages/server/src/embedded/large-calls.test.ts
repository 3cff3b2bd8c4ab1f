import assert from "node:assert/strict";
import { test } from "node:test";

import { hashJson } from "@holdfast/engine";
import { object, service } from "@holdfast/sdk";
import { temporaryDirectory } from "@holdfast/testkit";

import { Holdfast } from "./holdfast.ts";

test("a handler's large calls are hashed in a thread, and keep their order and their hash", async (t) => {
  const large = Array.from({ length: 50_000 }, (_, index) => index);
  const seen: number[] = [];
  const sink = object(
    "sink",
    {},
    {
      take: async (ctx, list: number[]) => {
        await ctx.run("note", () => seen.push(list.length));
        return ctx.invocationId;
      },
    },
  );
  const source = service("source", {
    go: async (ctx) => {
      const key = { idempotencyKey: "k" };
      const [id] = await Promise.all([ctx.call(sink.take, "a", large, key), ctx.call(sink.take, "a", [1])]);
      const again = await ctx.call(sink.take, "a", large, key);
      const other = await ctx.call(sink.take, "a", [...large, 1], key).catch(String);
      return { id, again, other };
    },
  });
  await using holdfast = await Holdfast.open({ dir: temporaryDirectory(t), services: [sink, source] });
  const run = t.mock.method(holdfast.engine.bodies, "run");
  const { id, again, other } = await holdfast.call(source.go);
  assert.deepEqual(seen, [large.length, 1]);
  assert.equal(again, id);
  assert.match(other, /with a different input/);
  assert.equal(
    holdfast.engine.tables.invocations.get(id)?.inputHash,
    hashJson(Buffer.from(JSON.stringify(large))),
  );
  assert.equal((await Promise.all(run.mock.calls.map(({ result }) => Promise.resolve(result)))).length, 3);
});
