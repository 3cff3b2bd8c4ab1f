import assert from "node:assert/strict";
import { test } from "node:test";

import { hashJson } from "@holdfast/engine";
import { handler, object, service } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { createAdmin } from "../admin/admin.ts";
import { adminSettings } from "../admin/testing/admin-harness.ts";
import { HttpServer } from "../http/http-server.ts";
import { listenOptions, send } from "../ingress/testing/ingress-harness.ts";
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

test("an operator can complete a step with a result that has many values", async (t) => {
  const go = handler({ retry: { attempts: 1 } }, (ctx) =>
    ctx.run("load", () => Promise.reject(new Error("down"))),
  );
  const job = service("job", { go });
  await using holdfast = await Holdfast.open({ dir: temporaryDirectory(t), services: [job], log: () => {} });
  const admin = createAdmin(holdfast.engine, { ...adminSettings, bodyBytesMax: 1024 * 1024 });
  const server = await HttpServer.listen(listenOptions(admin));
  t.after(() => server.close());
  const sent = await holdfast.send(job.go);
  await until(() => holdfast.engine.tables.invocations.get(sent.invocationId)?.status === "paused");
  const value = Array.from({ length: 250_000 }, () => 1);
  const response = await send(`${server.url}/invocations/${sent.invocationId}/complete-step`, {
    json: { value },
  });
  assert.ok(response.status < 300, response.text);
  assert.deepEqual(await sent.attach(), value);
});
