/**
 * An embedded engine cannot keep old code running, so invocations that are incompatible with the new code wait for
 * compatible code.
 */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { service, TerminalError, workflow } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";
import { z } from "zod";

import { Holdfast } from "./holdfast.ts";

const folder = new TemporaryDirectory().path;
const warnings: string[] = [];
const open = (name, ...services) =>
  Holdfast.open({ dir: join(folder, name), services, log() {}, onWarning: (text) => warnings.push(text) });
const rowOf = (engine, id) => engine.engine.tables.invocations.get(id);
const go = (engine, id) =>
  engine.engine.propose({
    kind: "signal",
    id,
    index: undefined,
    name: "go",
    result: { kind: "void" },
    cause: "",
  });

function order(step, options = {}) {
  return workflow("order", { retry: { attempts: 1 }, ...options }, async (ctx) => {
    await ctx.run(typeof step === "string" ? step : step(ctx), () => 1);
    await ctx.signal("go", { timeout: "3d" });
    return "shipped";
  });
}

async function asleep(name, first, input?) {
  await using engine = await open(name, first);
  const { invocationId: id } = await engine.workflow(first, "a").submit(input);
  await until(() => rowOf(engine, id).commandCount === 3);
  return id;
}

const changes = {
  "a renamed step": [order("pay"), order("charge"), /`charge`/],
  "a renamed step under a policy that kills": [
    order("pay"),
    order("charge", { retry: { attempts: 1, whenExhausted: "kill" } }),
    /`charge`/,
  ],
  "another schema": [
    order("pay", { input: z.object({ sum: z.string() }) }),
    order("pay", { input: z.object({ sum: z.number() }) }),
    /does not match the new schema/,
  ],
};

for (const [name, [before, after, reason]] of Object.entries(changes)) {
  test(`after ${name}, a run is listed while it sleeps, waits when it wakes, and resumes with compatible code`, async () => {
    const id = await asleep(name, before, { sum: "12" });
    {
      warnings.length = 0;
      await using engine = await open(name, after);
      const { commandCount } = rowOf(engine, id);
      const { groups } = await engine.unserved();
      assert.deepEqual(
        groups.flatMap(({ invocations }) => invocations),
        [{ id, key: "a" }],
      );
      assert.match(groups[0].reason, reason);
      assert.equal(rowOf(engine, id).status, "suspended");
      assert.match(
        warnings.join(),
        /^1 invocation is waiting for an unavailable code version \(incompatible code\)/,
      );
      assert.match(await engine.metrics(), /^holdfast_unserved_invocations\{cause="mismatch"\} 1$/m);
      await go(engine, id);
      await until(() => rowOf(engine, id).status === "backing-off");
      assert.ok(rowOf(engine, id).nextRetryAt > Date.now() + 30 * 60_000);
      assert.equal(rowOf(engine, id).commandCount, commandCount);
      assert.equal((await engine.unserved()).total, 1);
    }
    await using engine = await open(name, before);
    assert.equal(await engine.workflow(before, "a").attach(), "shipped");
    assert.equal((await engine.unserved()).total, 0);
  });
}

test("a run that started on the current code follows its retry policy after a mismatch", async () => {
  let replays = 0;
  const unsteady = workflow(
    "order",
    { retry: { attempts: 1, whenExhausted: "kill" }, inactivityTimeout: 0 },
    async (ctx) => {
      await ctx.run(`step ${(replays += 1)}`, () => 1);
      await ctx.sleep(50);
    },
  );
  await using engine = await open("unsteady", unsteady);
  await engine.workflow(unsteady, "a").submit();
  await assert.rejects(engine.workflow(unsteady, "a").attach(), /no longer matches the journal/);
});

test("a run whose handler is gone is listed, and one that an operator paused stays paused", async () => {
  const id = await asleep("gone", order("pay"));
  {
    await using engine = await open("gone", service("other", { work: async () => 1 }));
    assert.deepEqual(
      (await engine.unserved()).groups.map(({ cause }) => cause),
      ["handler-gone"],
    );
    await engine.engine.propose({ kind: "pause", id });
  }
  await using engine = await open("gone", order("pay"));
  assert.equal((await engine.unserved()).total, 0);
  assert.equal(rowOf(engine, id).status, "paused");
});

test("a ctx.since name is needed until the last run that was already past it has completed", async () => {
  const id = await asleep("since", order("pay"));
  const guarded = order((ctx) => (ctx.since("rename") ? "charge" : "pay"));
  await using engine = await open("since", guarded);
  const { invocationId: fresh } = await engine.workflow(guarded, "b").submit();
  await until(() => rowOf(engine, fresh).commandCount === 3);
  const name = { name: "rename", handlers: ["order/run"], cannotTell: 0 };
  assert.deepEqual(await engine.sinceNames(), [{ ...name, neededBy: 1, examples: [id] }]);
  await go(engine, id);
  await engine.workflow(guarded, "a").attach();
  assert.deepEqual(await engine.sinceNames(), [{ ...name, neededBy: 0, examples: [] }]);
});

test("a run whose timeout would throw is not listed after a restart", async () => {
  const strict = workflow("order", async (ctx) => {
    await ctx.run("pay", () => 1);
    if (!(await ctx.signal("go", { timeout: "3d" })).ok) throw new TerminalError("not approved in time");
  });
  await asleep("timeout", strict);
  await using engine = await open("timeout", strict);
  assert.equal((await engine.unserved()).total, 0);
});
