/** Tests interceptors against a real engine, on every transport. */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { createServer } from "node:http";
import { DatabaseSync } from "node:sqlite";
import { describe, it, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";

import {
  fetchHandler,
  serve,
  service,
  TerminalError,
  toNodeHandler,
  transaction,
  type Context,
  type Interceptor,
  type LogEntry,
} from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { listen } from "../../base/http/testing/loopback.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { createInProcessEndpoints } from "./in-process-endpoints.ts";
import { quickRetries, SessionWorld, settle, type HandlerConnection } from "./testing/session-harness.ts";

const TRANSPORTS = ["in process", "serve", "fetchHandler"] as const;
type Transport = (typeof TRANSPORTS)[number];

/** Sends one call. An outermost interceptor records what each `next()` reports. */
async function start(
  t: TestContext,
  transport: Transport,
  run: (ctx: Context) => Promise<unknown>,
  ...inner: Interceptor[]
) {
  const [attempts, steps, logged]: [string[], string[], string[]] = [[], [], []];
  const recorder: Interceptor = {
    attempt: async (_, next) => attempts.push((await next()).status),
    step: ({ name, isUndo }, next) =>
      next().then(
        () => steps.push(isUndo ? `${name} (undo)` : name),
        (error: Error) => steps.push(`${name}: ${error.message}`),
      ),
  };
  const app = service("app", { run });
  const options = {
    interceptors: [recorder, ...inner],
    log: ({ message }: LogEntry) => void logged.push(message),
  };
  const reach = async (): Promise<HandlerConnection> => {
    if (transport === "in process") return { endpoints: createInProcessEndpoints([app], options) };
    if (transport === "serve")
      return await serve({ services: [app], port: 0, drainTimeout: "1ms", ...options });
    const handle = toNodeHandler(fetchHandler([app], options));
    return await listen(createServer((request, response) => void handle(request, response)));
  };
  const world = await SessionWorld.open(await reach(), { settings: quickRetries(5) });
  t.after(() => world.close());
  const { invocationId: id, attach } = await world.client.send(app.run);
  return { world, id, attach, attempts, steps, logged };
}

for (const transport of TRANSPORTS) {
  describe(`interceptors, ${transport}:`, () => {
    it("see each attempt and each real execution, and pass their context on", async (t) => {
      const store = new AsyncLocalStorage<string>();
      const seen = new Set<unknown>();
      const note = (): void => void seen.add(store.getStore());
      const db = new DatabaseSync(":memory:");
      const run = async (ctx: Context): Promise<void> => {
        await ctx.date.now();
        await ctx.run("reserve", note, { undo: note });
        await transaction(ctx, db, "debit", note, { undo: note });
        note();
        if (!seen.has("thrown")) throw new Error(String(seen.add("thrown").size));
        await ctx.sleep("1h");
      };
      const { world, id, attach, attempts, steps } = await start(t, transport, run, {
        attempt: (info, next) => setImmediate().then(() => store.run(info.service, next)),
        step: (info, next) => setImmediate().then(() => store.run(`${store.getStore()}/${info.name}`, next)),
      });
      await until(() => attempts.includes("errored") && world.status(id) === "suspended", "the sleep");
      assert.deepEqual(attempts.slice(-2), ["errored", "suspended"]);
      await world.request({ kind: "cancel", id });
      await assert.rejects(attach(), { status: 409 });
      assert.deepEqual([attempts.length, attempts.at(-1)], [world.row(id).attempt, "failed"]);
      assert.deepEqual(steps, ["reserve", "debit", "undo debit (undo)", "undo reserve (undo)"]);
      assert.deepEqual(
        [...seen],
        ["app/reserve", "app/debit", "app", "thrown", "app/undo debit", "app/undo reserve"],
      );
    });

    for (const ending of ["kill", "pause", "crash"] as const) {
      it(`settle after a ${ending} during a step that ignores its signal`, async (t) => {
        const started = Promise.withResolvers<void>();
        const run = (ctx: Context) => ctx.run("hang", () => new Promise<void>(() => started.resolve()));
        const { world, id, attempts, steps } = await start(t, transport, run);
        await started.promise;
        await (ending === "crash" ? world.crash() : world.request({ kind: ending, id }));
        await until(() => attempts.length > 0 && steps.length > 0, "both interceptors");
        assert.equal(attempts[0], "aborted");
        assert.match(steps[0] ?? "", /^hang: the attempt was aborted/);
      });
    }

    it("replace the error of a step or transaction", async (t) => {
      const db = new DatabaseSync(":memory:");
      const fail = (): Promise<string> => Promise.reject(new Error("401"));
      const messageOf = (error: Error): string => error.message;
      const run = async (ctx: Context) => [
        await ctx.run("fetch", fail).catch(messageOf),
        await transaction(ctx, db, "store", fail).catch(messageOf),
      ];
      const { attach, attempts } = await start(t, transport, run, {
        step: ({ name }, next) => next().catch(() => Promise.reject(new TerminalError(`${name} was denied`))),
      });
      assert.deepEqual(await attach(), ["fetch was denied", "store was denied"]);
      assert.equal(attempts.at(-1), "succeeded");
    });
  });
}

type Hook = (info: { readonly attempt: number }, next: () => Promise<unknown>) => unknown;
const MISTAKES: Readonly<Record<string, Hook>> = {
  "calls next twice": (_, next) => Promise.all([next(), next()]),
  "does not await next": (_, next) => void next(),
  "returns its own value": (_, next) =>
    next().then(
      () => "other",
      () => "other",
    ),
  "throws after next": (_, next) => next().then(() => Promise.reject(new TerminalError("late"))),
  "throws once before next": ({ attempt }, next) =>
    attempt === 1 ? Promise.reject(new Error("early")) : next(),
};

for (const kind of ["attempt", "step"]) {
  for (const [mistake, hook] of Object.entries(MISTAKES)) {
    it(`nothing is lost or repeated if the ${kind} interceptor ${mistake}`, async (t) => {
      let executions = 0;
      const charge = (): Promise<number> =>
        ++executions === 1 ? Promise.reject(new Error("503")) : setImmediate(executions);
      const { attach } = await start(t, "in process", (ctx) => ctx.run("charge", charge), { [kind]: hook });
      assert.deepEqual([await attach(), executions], [2, 2]);
    });
  }

  it(`the invocation pauses if the ${kind} interceptor returns without calling next`, async (t) => {
    let executions = 0;
    const hook: Hook = (_, next) => void globalThis.setImmediate(() => void next());
    const { world, id } = await start(t, "in process", (ctx) => ctx.run("charge", () => ++executions), {
      [kind]: hook,
    });
    await until(() => world.status(id) === "paused", "the pause");
    await settle();
    assert.match(world.reason(id), /without calling next/);
    assert.equal(executions, 0);
  });
}

it("a terminal error from an attempt interceptor fails only the attempt", async (t) => {
  const { attach, attempts } = await start(t, "in process", () => Promise.resolve("done"), {
    attempt: ({ attempt }, next) => (attempt === 1 ? Promise.reject(new TerminalError("denied")) : next()),
  });
  assert.deepEqual([await attach(), attempts], ["done", ["errored", "succeeded"]]);
});

it("an undo waits for the aborted function, although its interceptor has returned", async (t) => {
  const [started, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const work = (): Promise<void> => {
    started.resolve();
    return finished.promise;
  };
  const { world, id, attach, steps } = await start(t, "in process", (ctx) =>
    ctx.run("work", work, { undo: () => {} }),
  );
  await started.promise;
  await world.request({ kind: "cancel", id });
  await settle();
  assert.equal(steps.length, 1);
  finished.resolve();
  await assert.rejects(attach(), { status: 409 });
  assert.equal(steps[1], "undo work (undo)");
});

it("the test engine lets interceptors read the clock, even if it replays always", async () => {
  const times: number[] = [];
  const hook: Hook = (_, next) => next().finally(() => times.push(Date.now()));
  const app = service("app", {
    run: async (ctx: Context) => {
      await ctx.sleep("1d");
      return await ctx.run("work", () => "done");
    },
  });
  await using engine = await createTestEngine({
    services: [app],
    replay: "always",
    interceptors: [{ attempt: hook, step: hook }],
  });
  const { attach } = await engine.send(app.run);
  await engine.advance("1d");
  assert.equal(await attach(), "done");
  assert.ok(times.length >= 4);
});
