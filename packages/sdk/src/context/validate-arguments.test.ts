/**
 * Tests the arguments that handlers pass to the context against the real engine, where a replay compares them with the
 * journal.
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object, service, TerminalError, workflow, type Context } from "@holdfast/sdk";
import { createTestEngine, type TestEngine } from "@holdfast/server/testing";
import { z } from "zod";

import { drive, errorIn } from "../testing/drive-handler.ts";

/** A string that is truncated inside an emoji, as can happen to a title. */
const CUT = "cake 🎂".slice(0, 6);

const echo = service("echo", {
  back: async (ctx, value: unknown) => [value, [...ctx.headers], ctx.idempotencyKey],
});
const keyed = object("keyed", { key: async (ctx) => ctx.key });

/** Returns the outcome of a handler that sleeps, and is therefore replayed before it completes. */
async function replayed(engine: TestEngine, run: Promise<{ attach(): Promise<unknown> }>): Promise<unknown> {
  let outcome: unknown = "pending";
  (await run).attach().then(
    (value) => (outcome = value),
    (error: unknown) => (outcome = error),
  );
  await engine.advance("2h");
  return outcome;
}

for (const [what, odd] of [
  ["half an emoji", CUT],
  ["nothing", ""],
  ["a number", 4711 as unknown as string],
] as const) {
  test(`${what} as a string argument is replayed as it was stored`, async () => {
    const stored = String(odd).toWellFormed();
    const flow = workflow("flow", { promises: { done: z.string() } }, async (ctx) => {
      await ctx.run(odd, () => 1, { undo: () => {} });
      await ctx.sleep("1s", odd);
      ctx.state.set(odd, 5);
      const seen: unknown[] = [await ctx.state.get(odd)];
      seen.push(
        await ctx.call(echo.back, { [odd]: odd }, { headers: { a: odd }, idempotencyKey: `k${odd}` }),
      );
      const { invocationId } = await ctx.send(echo.back, odd, { id: `s${odd}`, headers: { a: odd } });
      await ctx.attach({ handler: echo.back, idempotencyKey: `s${odd}` });
      if (odd === CUT) seen.push(await ctx.call(keyed.key, odd));
      const { id, promise } = ctx.awakeable();
      ctx.rejectAwakeable(id, odd);
      seen.push(await promise.catch((error: Error) => error.message));
      const signal = ctx.signal(`n${odd}`);
      ctx.sendSignal(ctx.invocationId, `n${odd}`, odd);
      seen.push(await signal);
      await ctx.promise("done").reject(odd);
      await ctx.sleep("1h");
      seen.push(await ctx.state.get(odd), invocationId.startsWith("inv_"));
      throw new TerminalError(odd, { code: `c${odd}`, data: seen });
    });
    const engine = await createTestEngine({ services: [flow, echo, keyed], log: () => {} });
    const error = (await replayed(engine, engine.send(flow, "key"))) as {
      message: string;
      code: string;
      data: unknown[];
    };
    assert.deepEqual([error.message, error.code], [stored, `c${stored}`]);
    assert.deepEqual(error.data, [
      5,
      [{ [odd]: odd }, [["a", stored]], `k${stored}`],
      ...(odd === CUT ? [stored] : []),
      stored,
      odd,
      5,
      true,
    ]);
    await engine.close();
  });
}

test("a key is the same for handlers and for callers of the embedded engine", async () => {
  const counter = object("counter", {
    add: async (ctx) => ctx.state.set("count", 1),
    read: async (ctx) => [ctx.key, await ctx.state.get("count")],
  });
  const flow = service("flow", { run: async (ctx) => ctx.call(counter.add, CUT) });
  const engine = await createTestEngine({ services: [flow, counter] });
  await engine.call(flow.run);
  assert.deepEqual(await engine.call(counter.read, CUT), [CUT.toWellFormed(), 1]);
  await engine.close();
});

test("handlers and external callers can pass an Error as the rejection reason", async () => {
  const late = new RangeError("too late") as unknown as string;
  const flow = workflow("flow", { promises: { a: z.string(), b: z.string() } }, async (ctx) => {
    const { id, promise } = ctx.awakeable();
    ctx.rejectAwakeable(id, late);
    await ctx.promise("a").reject(late);
    const reasons = await Promise.allSettled([promise, ctx.promise("a"), ctx.promise("b")]);
    return reasons.map((result) => result.status === "rejected" && (result.reason as Error).message);
  });
  const engine = await createTestEngine({ services: [flow] });
  await engine.promise(flow, "key", "b").reject(late);
  assert.deepEqual(await engine.call(flow, "key"), ["too late", "too late", "too late"]);
  await engine.close();
});

test("headers can be a Map, and headers without a value are omitted", async () => {
  const flow = service("flow", {
    run: async (ctx) => {
      await ctx.sleep("1h");
      const some = { a: "1", b: undefined, c: null } as unknown as Record<string, string>;
      const pairs = new Map([["d", "2"]]) as unknown as Record<string, string>;
      return [
        await ctx.call(echo.back, 0, { headers: some }),
        await ctx.call(echo.back, 0, { headers: pairs }),
      ];
    },
  });
  const engine = await createTestEngine({ services: [flow, echo] });
  assert.deepEqual(await replayed(engine, engine.send(flow.run)), [
    [0, [["a", "1"]], undefined],
    [0, [["d", "2"]], undefined],
  ]);
  await engine.close();
});

test("a wait whose deadline has passed ends immediately, even if the duration was computed", async () => {
  const flow = service("flow", {
    run: async (ctx) => {
      const now = await ctx.date.now();
      await ctx.sleep(`${now - 5_000 - now}ms`);
      await ctx.sleep((now - 0.5 - now) as never);
      await ctx.sleep(new Date(now - 5_000) as never);
      const handle = await ctx.send(echo.back, 1, { delay: "-1h" });
      const later = await ctx.send(echo.back, 2, { delay: "30d" });
      const moved = await later.reschedule("-1ms");
      const none = await ctx.signal("none", { timeout: "-1s" });
      return [await ctx.attach(handle), moved, await ctx.attach(later), none, (await ctx.date.now()) - now];
    },
  });
  const engine = await createTestEngine({ services: [flow, echo] });
  assert.deepEqual(await engine.call(flow.run), [
    [1, [], undefined],
    true,
    [2, [], undefined],
    { ok: false, reason: "timeout" },
    0,
  ]);
  await engine.close();
});

const SLIPS: ReadonlyArray<readonly [what: string, run: (ctx: Context) => unknown, message: RegExp]> = [
  [
    "a step without a name",
    (ctx) => ctx.run((() => 1) as never, undefined as never),
    /The name passed to ctx\.run must be a string, but got a function\. Use the form ctx\.run\("name", fn\)\./,
  ],
  [
    "a step that was called",
    (ctx) => ctx.run("pay", Promise.resolve(1) as never),
    /ctx\.run\("pay"\) requires a function, but got a promise\. Wrap the code in a function: `\(\) => …`/,
  ],
  [
    "a handler that does not exist",
    (ctx) => ctx.call(undefined as unknown as typeof echo.back, 1),
    /requires a handler of a service definition, for example .*, but got undefined/,
  ],
  [
    "a definition in place of a handler",
    (ctx) => ctx.send(echo as unknown as typeof echo.back, 1),
    /requires a handler of a service definition/,
  ],
  ["no duration", (ctx) => ctx.sleep(undefined as never), /ctx\.sleep: undefined is not a duration/],
  [
    "a send that was not awaited",
    (ctx) => ctx.attach(ctx.call(echo.back, 1) as never),
    /The invocation ID passed to ctx\.attach must be a string, but got a promise/,
  ],
  [
    "an awakeable without its id",
    (ctx) => ctx.resolveAwakeable(undefined as never),
    /The awakeable ID passed to ctx\.resolveAwakeable must be a string/,
  ],
  [
    "a method that was taken out of ctx",
    ({ run }) => run("a", () => 1),
    /^UsageError: ctx\.run must be called as a method of the original ctx\. It does not work after `const \{ … \} = ctx`/,
  ],
  ["a wrapped ctx", (ctx) => new Proxy(ctx, {}).sleep("1s"), /ctx\.sleep must be called as a method .*Proxy/],
];

for (const [what, run, message] of SLIPS) {
  test(`${what} pauses the invocation with an explanation`, async () => {
    const error = errorIn(await drive(async (ctx) => run(ctx)).engine.attempt());
    assert.match(error.message, /^UsageError: /);
    assert.match(error.message, message);
    assert.equal(error.behavior, 1);
  });
}
