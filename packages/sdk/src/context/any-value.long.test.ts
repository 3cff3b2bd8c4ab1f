/**
 * Checks that no value that JavaScript code passes, returns or throws can crash the process, hang an invocation, or make a
 * replay differ from what was stored. Each operation is given each value in a separate invocation, which is then replayed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  object,
  PauseError,
  RetryableError,
  service,
  TerminalError,
  workflow,
  type Context,
  type WorkflowContext,
} from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";
import { z } from "zod";

const revoked = Proxy.revocable({}, {});
revoked.revoke();

const unreadable = (fields: object): object => {
  const get = (): never => fail(new Error("not readable"));
  for (const key of ["message", "name", "status", "then", "a", "timeout"])
    Object.defineProperty(fields, key, { get, enumerable: key === "a" });
  return fields;
};
const endless = new AggregateError([], "endless");
endless.errors.push(endless);

const VALUES: Readonly<Record<string, unknown>> = {
  undefined: undefined,
  null: null,
  true: true,
  NaN: Number.NaN,
  Infinity: Number.POSITIVE_INFINITY,
  "-1.5": -1.5,
  "0.1": 0.1,
  "-0": -0,
  "1e300": 1e300,
  bigint: 7n,
  symbol: Symbol("s"),
  "no text": "",
  "half an emoji": "\ud83c",
  "a long text": "y".repeat(70_000),
  "5 apples": "5 apples",
  function: () => 1,
  promise: Promise.resolve(1),
  "a date": new Date(5),
  "no date": new Date(Number.NaN),
  array: ["a", ["b"]],
  object: { a: 1 },
  "no prototype": Object.create(null),
  "a revoked Proxy": revoked.proxy,
  map: new Map([["a", "b"]]),
  buffer: Buffer.from("b"),
  error: new RangeError("e"),
  "an object that cannot be read": unreadable({}),
  "an error that cannot be read": unreadable(new Error("e")),
  "an outcome that cannot be read": unreadable(new TerminalError("e")),
  "an aggregate of itself": endless,
};

const echo = service("echo", { back: async (_ctx, value: unknown) => value });
const keyed = object("keyed", { key: async (ctx) => ctx.key });

type Verb = (
  ctx: WorkflowContext<Readonly<Record<"done", typeof anything>>> & Context,
  value: never,
) => unknown;
const anything = z.any();

function fail(error: unknown): never {
  throw error;
}

/** Each step gets a different backoff, because the test engine waits in real time if another step is due at the same moment. */
let lastBackOffMs = 0;
const backOff = () => ({ initial: (lastBackOffMs += 7) });

/** Returns a step that fails only on its first execution. */
function failOnce(error: (value: never) => unknown): Verb {
  return (ctx, value) =>
    ctx.run("step", ({ attempt }) => (attempt === 1 ? fail(error(value)) : 1), {
      retry: { ...backOff(), attempts: 2 },
    });
}

const odd = (value: never): Error =>
  Object.assign(new Error("x"), { name: value, message: value, stack: value });

const VERBS: Readonly<Record<string, Verb>> = {
  "name of a step": (ctx, value) => ctx.run(value, () => 1),
  "function of a step": (ctx, value) => ctx.run("step", value),
  "result of a step": (ctx, value) => ctx.run("step", () => value),
  "options of a step": (ctx, value) => ctx.run("step", () => 1, value),
  "time-out of a step": (ctx, value) => ctx.run("step", () => 1, { timeout: value }),
  "retries of a step": (ctx, value) => ctx.run("step", () => fail(new TerminalError("no")), { retry: value }),
  "attempts, factor, waits": (ctx, value) =>
    Promise.allSettled(
      ["attempts", "factor", "initial", "max"].map((name) =>
        ctx.run(name, ({ attempt }) => (attempt < 4 ? fail(new Error("no")) : 1), {
          retry: { ...backOff(), [name]: value },
        }),
      ),
    ),
  "undo of a step": async (ctx, value) => {
    await ctx.run("step", () => 1, { undo: value });
    throw new TerminalError("no");
  },
  "what a step throws": failOnce((value) => value),
  "fields of what a step throws": failOnce(odd),
  "retryAfter in a step": failOnce((value) => new RetryableError("x", { retryAfter: value })),
  "what a handler throws": (ctx, value) => (ctx.attempt === 1 ? fail(value) : 1),
  "fields of what a handler throws": (ctx, value) => (ctx.attempt === 1 ? fail(odd(value)) : 1),
  "retryAfter in a handler": (ctx, value) =>
    ctx.attempt === 1 ? fail(new RetryableError("x", { retryAfter: value })) : 1,
  "reason of a pause": (_ctx, value) => fail(new PauseError(value)),
  "an outcome": (_ctx, value) => fail(new TerminalError(value, value)),
  "fields of an outcome": (_ctx, value) =>
    fail(
      Object.assign(new TerminalError("x", { code: value, status: value, cause: value }), odd(value), {
        value,
      }),
    ),
  "data of an outcome": (_ctx, value) => fail(new TerminalError("x", { data: value })),
  "reasons of an aggregate": (_ctx, value) => fail(new AggregateError([value, new TerminalError("x")])),
  "result of a handler": (_ctx, value) => value,
  sleep: (ctx, value) => ctx.sleep(value),
  "name of a sleep": (ctx, value) => ctx.sleep("1s", value),
  callee: (ctx, value) => ctx.call(value as typeof echo.back, value),
  "input of a call": (ctx, value) => ctx.call(echo.back, value),
  "key of a call": (ctx, value) => ctx.call(keyed.key, value),
  "options of a call": (ctx, value) => ctx.call(echo.back, 1, value),
  "headers of a call": (ctx, value) => ctx.call(echo.back, 1, { headers: { a: value } }),
  "scope and limit of a call": (ctx, value) => ctx.call(echo.back, 1, { scope: value, limitKey: value }),
  "idempotency key": (ctx, value) => ctx.call(echo.back, 1, { idempotencyKey: value }),
  "delay of a send": async (ctx, value) => void (await ctx.send(echo.back, 1, { delay: value, id: value })),
  reschedule: async (ctx, value) => (await ctx.send(echo.back, 1, { delay: "2h" })).reschedule(value),
  attach: (ctx, value) => ctx.attach(value),
  output: (ctx, value) => ctx.output(value),
  cancel: (ctx, value) => ctx.cancel(value),
  "id of an awakeable": (ctx, value) => ctx.resolveAwakeable(value),
  "value of an awakeable": (ctx, value) => {
    const { id, promise } = ctx.awakeable();
    ctx.resolveAwakeable(id, value);
    return promise;
  },
  "reason of an awakeable": (ctx, value) => {
    const { id, promise } = ctx.awakeable();
    ctx.rejectAwakeable(id, value);
    return promise;
  },
  "a signal": (ctx, value) => {
    ctx.sendSignal(ctx.invocationId, value, 1);
    return ctx.signal(value, { timeout: "1s" });
  },
  "options of a signal": (ctx, value) => Promise.race([ctx.signal("a", value), ctx.sleep("1s")]),
  "time limit of a signal": (ctx, value) =>
    Promise.race([ctx.signal("a", { timeout: value }), ctx.sleep("1s")]),
  "a log": (ctx, value) => ctx.log.info(value, value),
  "key of a state": (ctx, value) => {
    ctx.state.set(value, 1);
    return ctx.state.get(value);
  },
  "value of a state": (ctx, value) => {
    ctx.state.set("a", value);
    return ctx.state.get("a");
  },
  "name of a promise": (ctx, value) => ctx.promise(value),
  "value of a promise": async (ctx, value) => {
    await ctx.promise("done").resolve(value);
    return ctx.promise("done");
  },
  "reason of a promise": async (ctx, value) => {
    await ctx.promise("done").reject(value);
    return ctx.promise("done");
  },
};

test("no value crashes the process, hangs, or differs on replay", async () => {
  const flow = workflow("flow", { promises: { done: anything }, retry: { attempts: 3 } }, async (ctx) => {
    const [verb = "", name = ""] = ctx.key.split("|");
    const result: unknown = await VERBS[verb]?.(ctx as never, VALUES[name] as never);
    await ctx.sleep("1h"); // Ends the attempt, so that the next one replays it.
    return result;
  });
  const engine = await createTestEngine({ services: [flow, echo, keyed], log: () => {} });
  const keys = Object.keys(VERBS).flatMap((verb) => Object.keys(VALUES).map((name) => `${verb}|${name}`));
  const sent = await Promise.all(
    keys.map(async (key) => [(await engine.send(flow, key)).invocationId, key] as const),
  );
  await engine.advance("3h");
  for (const [id, key] of sent) {
    const row = engine.engine.tables.invocations.get(id);
    const why = row?.lastFailure?.message ?? "";
    // With these values, sleeping for 140,000 years is the requested behavior.
    const isOver =
      row?.status === "completed" || row?.status === "paused" || /\|(?:Infinity|1e300)$/.test(key);
    assert.ok(isOver, `${key}: ${row?.status} after ${row?.attempt} attempts: ${why}`);
    assert.doesNotMatch(
      why,
      /no longer matches|protocol violation|out of range for field|is not a function|of undefined/,
      key,
    );
  }
  await engine.close();
});
