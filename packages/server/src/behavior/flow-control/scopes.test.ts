/** Tests scopes and limit keys as handlers and applications use them, and how limit rules apply to them. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { object, service, workflow } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";
import { z } from "zod";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf, start, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const who = service("who", { asks: async ({ scope, limitKey }) => [scope ?? "none", limitKey ?? "none"] });

describe("limit rules", () => {
  it("limit the concurrent builds of each tenant, and queue the rest", async () => {
    const gate = new Gate();
    const begun: string[] = [];
    const builds = service("builds", {
      build: async (ctx, name: string) => {
        begun.push(name);
        await ctx.run("build", () => gate.pass());
      },
    });
    await using engine = await createTestEngine({ services: [builds] });
    await engine.setLimitRules({ "*": 2 });
    for (const scope of ["acme", "zoo"])
      for (const n of [1, 2, 3]) await engine.send(builds.build, `${scope}${n}`, { scope });
    await engine.settle();
    assert.deepEqual(begun, ["acme1", "acme2", "zoo1", "zoo2"]);
    await engine.setLimitRules({ zoo: 3 });
    await engine.settle();
    assert.deepEqual(begun.slice(4), ["zoo3"]);
    gate.open();
    await engine.settle();
    assert.deepEqual(begun.slice(5), ["acme3"]);
  });

  it("can be removed, are kept when other rules are set, and are validated", async () => {
    const gate = new Gate();
    const work = service("work", { go: async (ctx) => ctx.run("wait", () => gate.pass()) });
    await using engine = await createTestEngine({ services: [work] });
    await engine.setLimitRules({ "s/a": 1 });
    await engine.setLimitRules({ t: 1 });
    const options = { scope: "s", limitKey: "a/b" };
    await engine.send(work.go, undefined, options);
    const { invocationId } = await engine.send(work.go, undefined, options);
    assert.equal(statusOf(engine, invocationId), "ready");
    await engine.setLimitRules({ "s/a": null });
    assert.equal(statusOf(engine, invocationId), "running");
    gate.open();
    for (const rules of [
      { "a b": 1 },
      { "": 1 },
      { "a/b/c/d": 1 },
      { a: -1 },
      { a: { rat: "1/s" } },
      { a: 1.5 },
    ])
      await assert.rejects(engine.setLimitRules(rules), { code: "limit-rule-invalid" });
  });
});

describe("a scope", () => {
  it("and its limit key are visible to the handler, but not to its callees", async () => {
    const flow = service("flow", {
      go: async (ctx) => [
        ctx.scope,
        await ctx.call(who.asks),
        await ctx.call(who.asks, undefined, { scope: "t", limitKey: "a/b" }),
        await ctx.attach(await ctx.send(who.asks, undefined, { scope: "u" })),
      ],
    });
    await using engine = await createTestEngine({ services: [who, flow] });
    const outcome = await engine.call(flow.go, undefined, { scope: "s", limitKey: "x" });
    assert.deepEqual(outcome, ["s", ["none", "none"], ["t", "a/b"], ["u", "none"]]);
  });

  it("has its own objects, idempotency keys, workflows and promises", async () => {
    const counter = object("counter", {
      add: async (ctx) => {
        const count = ((await ctx.state.get<number>("count")) ?? 0) + 1;
        ctx.state.set("count", count);
        return count;
      },
    });
    const release = workflow("release", { promises: { approval: z.string() } }, async (ctx) =>
      ctx.promise("approval"),
    );
    const flow = service("flow", {
      go: async (ctx) => {
        const once = { idempotencyKey: "once" };
        const counts = [];
        for (const scope of [{}, { scope: "s" }, { scope: "s" }, {}])
          counts.push(await ctx.call(counter.add, "k", undefined, { ...once, ...scope }));
        const byName = { handler: counter.add, key: "k", ...once, scope: "s" };
        return [
          counts,
          await ctx.attach(byName),
          await ctx.attach({ workflow: release, key: "r", scope: "s" }),
        ];
      },
    });
    await using engine = await createTestEngine({ services: [counter, release, flow] });
    await engine.call(counter.add, "k", undefined, { scope: "s" });
    await engine.send(release, "r", undefined, { scope: "s" });
    const other = await engine.send(release, "r");
    assert.equal(await engine.promise(release, "r", "approval", { scope: "s" }).resolve("yes"), true);
    assert.deepEqual(engine.promise(release, "r", "approval", { scope: "s" }).peek(), { value: "yes" });
    assert.equal(engine.promise(release, "r", "approval").peek(), undefined);
    assert.deepEqual(await engine.call(flow.go), [[1, 2, 2, 1], 2, "yes"]);
    assert.equal(statusOf(engine, other.invocationId), "running");
  });

  it("that is invalid pauses the handler that uses it, before anything is recorded", async () => {
    for (const [options, message] of [
      [{ scope: "" }, /^UsageError: scope, limitKey: A scope must have 1 to 36 characters/],
      [{ limitKey: "a" }, /^UsageError: limitKey: A limit key requires a scope/],
      [
        { scope: "s", limitKey: "a/b/c" },
        /^UsageError: scope, limitKey: A limit key must have one or two parts/,
      ],
    ] as const) {
      const { engine, id } = await start((ctx) => ctx.call(who.asks, undefined, options));
      const { status, journalLength, events } = rowOf(engine, id);
      assert.deepEqual([status, journalLength], ["paused", 1]);
      assert.match(events.at(-1)?.message ?? "", message);
      await engine.close();
    }
    await using engine = await createTestEngine({ services: [who] });
    await assert.rejects(engine.call(who.asks, undefined, { scope: "a b" }), { code: "scope-invalid" });
  });
});
