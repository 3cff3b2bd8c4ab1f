import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { hashJson } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";
import { handler, object, service } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { createAdminApi } from "../../admin/admin-api.ts";
import { adminSettings } from "../../admin/testing/admin-harness.ts";
import { HttpServer } from "../../base/http/http-server.ts";
import { listenOptions, send } from "../../ingress/testing/ingress-harness.ts";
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

/** Opens an engine whose handler sends a large call and then runs a step. The digest of the call never completes. */
async function withSlowDigest(t, dir: string, effects: string[], hasUndo = false) {
  const sink = service("sink", { take: async (_ctx, text: string) => text.length });
  const shop = service("shop", {
    buy: async (ctx) => {
      // A cancellation then reaches the handler before it starts the step again.
      if (ctx.attempt > 1) await setImmediate();
      ctx.send(sink.take, "x".repeat(200_000)).catch(() => {});
      const options = hasUndo ? { undo: () => void effects.push("undo") } : {};
      await ctx.run("reserve", () => void effects.push("run"), options);
      await ctx.sleep("1d");
    },
  });
  const holdfast = await Holdfast.open({ dir, services: [sink, shop], log: () => {} });
  t.mock.method(holdfast.engine.bodies, "run", () => new Promise(() => {}));
  return { holdfast, buy: shop.buy };
}

test("a pause records a step that started after a large call", async (t) => {
  const effects: string[] = [];
  const { holdfast, buy } = await withSlowDigest(t, temporaryDirectory(t), effects);
  await using _ = holdfast;
  const handle = await holdfast.send(buy);
  await until(() => effects.length > 0);
  await handle.act("pause");
  const { tables } = holdfast.engine;
  const journal = tables.journal(tables.invocations.get(handle.invocationId));
  assert.ok(journal.some(({ type }) => type === MessageType.Run));
});

test("a step with an undo does not start until the large call before it is recorded", async (t) => {
  const effects: string[] = [];
  const { holdfast, buy } = await withSlowDigest(t, temporaryDirectory(t), effects, true);
  await using _ = holdfast;
  const handle = await holdfast.send(buy);
  await until(() => holdfast.engine.bodies.run.mock.callCount() > 0);
  await holdfast.engine.checkpoint();
  assert.deepEqual(effects, []);
  await handle.act("pause");
  t.mock.restoreAll();
  await handle.cancel();
  await assert.rejects(handle.attach());
  assert.deepEqual(effects, ["undo"]);
});

test("a graceful shutdown records a step that ran after a large call", async (t) => {
  const [dir, effects] = [temporaryDirectory(t), [] as string[]];
  const first = await withSlowDigest(t, dir, effects);
  const { invocationId } = await first.holdfast.send(first.buy);
  await until(() => effects.length > 0);
  await first.holdfast.close();
  await using holdfast = (await withSlowDigest(t, dir, effects)).holdfast;
  t.mock.restoreAll();
  await until(() => holdfast.engine.tables.invocations.get(invocationId)?.status === "suspended");
  assert.deepEqual(effects, ["run"]);
});

test("an operator can complete a step with a result that has many values", async (t) => {
  const go = handler({ retry: { attempts: 1 } }, (ctx) =>
    ctx.run("load", () => Promise.reject(new Error("down"))),
  );
  const job = service("job", { go });
  await using holdfast = await Holdfast.open({ dir: temporaryDirectory(t), services: [job], log: () => {} });
  const admin = createAdminApi(holdfast.engine, { ...adminSettings, bodyBytesMax: 1024 * 1024 });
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
