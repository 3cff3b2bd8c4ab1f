/** Tests the option `exactIntegers`. TypeScript writes a large number as plain digits, as an HTTP client does. */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  aesGcmCodec,
  event,
  handler,
  inProcessEndpoint,
  object,
  raw,
  service,
  TerminalError,
  workflow,
} from "@holdfast/sdk";
import { z } from "zod";

import { runCompatCheck } from "../../admin/operations/check/compatibility-check.ts";
import { createTestEngine, TestEngine } from "../../hosts/embedded/test-engine.ts";
import { restart } from "../../hosts/embedded/testing/bank.ts";

const LARGE = 2 ** 60;
/** The digits that JSON has for `LARGE`. */
const EXACT = 1152921504606847000n;
const quiet = { log: () => {} };

test("the option applies to every value from another party, but not to the handler's own numbers", async () => {
  const paid = event("paid");
  const numbers = service("numbers", { large: async () => LARGE });
  const flow = workflow(
    "flow",
    { exactIntegers: ["id"], promises: { approval: z.unknown() } },
    async (ctx, input) => {
      const awakeable = ctx.awakeable();
      ctx.resolveAwakeable(awakeable.id, LARGE);
      ctx.sendSignal(ctx.invocationId, "note", { id: 1, large: LARGE });
      await ctx.promise("approval").resolve(LARGE);
      ctx.state.set("own", LARGE);
      const received = [
        await awakeable.promise,
        await ctx.promise("approval"),
        await ctx.call(numbers.large),
        await ctx.waitFor(paid, "a"),
      ];
      return {
        input,
        note: await ctx.signal("note"),
        received,
        own: [await ctx.run("own", () => LARGE), await ctx.state.get("own")],
      };
    },
  );
  await using engine = await createTestEngine({ services: [flow, numbers], replay: "always", ...quiet });
  const run = await engine.send(flow, "a", { id: 1, count: 2, nested: [-LARGE] });
  await engine.settle();
  await engine.emit(paid, LARGE, { key: "a" });
  assert.deepEqual(await run.attach(), {
    input: { id: 1n, count: 2, nested: [-EXACT] },
    note: { id: 1, large: EXACT },
    received: [EXACT, EXACT, EXACT, EXACT],
    own: [LARGE, LARGE],
  });
});

test("subscribers, batches, edited batches and failure handlers inherit the option of their service", async () => {
  const used = event("used", { schema: z.object({ id: z.bigint().or(z.number()) }) });
  const seen = {};
  let batchId = "";
  const record = (name: string) => async (ctx, input) => void (seen[name] = input);
  const billing = service(
    "billing",
    { exactIntegers: ["id"] },
    {
      one: handler({ on: used }, record("one")),
      off: handler({ on: used, exactIntegers: false }, record("off")),
      many: handler(
        { on: used, batch: { size: 2, within: "1s" }, onFailure: "failed" },
        async (ctx, rows) => {
          [batchId, seen["many"]] = [ctx.invocationId, rows];
          throw new TerminalError("declined");
        },
      ),
      failed: async (ctx, { input }) => record("failed")(ctx, input),
    },
  );
  await using engine = await createTestEngine({ services: [billing], ...quiet });
  for (const id of [1, LARGE]) {
    await engine.emit(used, { id });
    await engine.settle();
  }
  const rows = [{ id: 1n }, { id: EXACT }];
  assert.deepEqual(seen, { one: { id: EXACT }, off: { id: LARGE }, many: rows, failed: rows });
  await restart(engine, batchId, { action: "restart", patch: { 0: { id: 200 } } });
  assert.deepEqual(seen["many"], [{ id: 200n }, { id: EXACT }]);
});

test("a schema receives bigints, and its output has the same types in every replay", async () => {
  const types: unknown[] = [];
  const input = z.object({ id: z.bigint().transform(Number), other: z.bigint().transform(Number) });
  const orders = service("orders", {
    load: handler({ input, exactIntegers: ["id"] }, async (ctx, order) => {
      types.push(order);
      await ctx.run("first", () => 1);
      await ctx.run("second", () => 2);
    }),
  });
  await using engine = await createTestEngine({ services: [orders], replay: "always", ...quiet });
  await engine.call(orders.load, { id: 1, other: LARGE });
  assert.ok(types.length > 1);
  for (const order of types) assert.deepEqual(order, { id: 1, other: LARGE });
});

test("a compatibility check validates a call with the option of the callee", async () => {
  const load = handler({ input: z.object({ id: z.bigint() }), exactIntegers: ["id"] }, async () => {});
  const orders = service("orders", { load });
  const front = service("front", {
    async wait(ctx, id) {
      await ctx.sleep("1h");
      await ctx.call(orders.load, { id });
    },
  });
  await using engine = await createTestEngine({ services: [orders, front], ...quiet });
  for (const id of [1, "invalid"]) await engine.send(front.wait, id);
  await engine.settle();
  const { tables } = engine.engine;
  const report = await runCompatCheck(
    engine.engine,
    tables.deployments.get(tables.service("front").deployment),
  );
  assert.deepEqual([report.total, report.alreadyFailing.count], [2, 1]);
});

test("an encrypted input and an accepted plain input are exact", async () => {
  const seen: unknown[] = [];
  const orders = service(
    "orders",
    { exactIntegers: true },
    {
      async start(ctx, input) {
        await ctx.call(orders.load, [input, LARGE]);
      },
      load: async (_ctx, input) => void seen.push(input),
    },
  );
  const codec = aesGcmCodec({ keys: { k: new Uint8Array(32) }, current: "k", acceptPlain: ["input"] });
  const endpoints = new Map([["embedded", inProcessEndpoint([orders], { codec })]]);
  await using engine = await TestEngine.open({ services: [], ...quiet }, { endpoints });
  await engine.send(orders.start, LARGE);
  await engine.settle();
  assert.deepEqual(seen, [[EXACT, EXACT]]);
});

test("an in-flight invocation keeps its rule when a release adds, changes or removes the option", async () => {
  const release = (exactIntegers, input) =>
    object("orders", {
      ship: handler({ exactIntegers, input }, async (ctx, order) => {
        await ctx.run(`ship ${typeof order.id} ${typeof order.large}`, () => {});
        return [order, await ctx.signal("done")];
      }),
    });
  const rules = [
    [undefined, [{ id: 1, large: LARGE }, LARGE]],
    [true, [{ id: 1, large: EXACT }, EXACT]],
    [["id"], [{ id: 1n, large: EXACT }, EXACT]],
  ] as const;
  const integer = z.number().or(z.bigint());
  const signals = service("signals", { send: async (ctx, id) => ctx.sendSignal(id, "done", LARGE) });
  for (const schema of [undefined, z.object({ id: integer, large: integer })])
    for (const [before, expected] of rules)
      for (const [after] of rules.filter(([other]) => other !== before)) {
        const orders = release(before, schema);
        const first = await createTestEngine({ services: [orders, signals], ...quiet });
        const { invocationId } = await first.send(orders.ship, "a", { id: 1, large: LARGE });
        await first.settle();
        await using engine = await first.restart([release(after, schema), signals]);
        await engine.call(signals.send, invocationId);
        assert.deepEqual(await engine.handle(invocationId).attach(), expected);
      }
});

test("an invalid option, or one that a raw input would ignore, is rejected", async () => {
  assert.throws(
    () => service("a", { b: handler({ input: raw, exactIntegers: true }, async () => {}) }),
    /parseJsonExactly/,
  );
  for (const exactIntegers of ["id", [1], {}])
    await assert.rejects(
      async () => createTestEngine({ services: [service("a", { exactIntegers }, { b: async () => {} })] }),
      /exactIntegers must be true, false or a list/,
    );
});
