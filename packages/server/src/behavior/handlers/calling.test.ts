/** Tests services, objects and workflows: which handlers may run concurrently, and which run once per key. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { object, service, shared, TerminalError, workflow } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";
import { z } from "zod";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

describe("an untyped caller", () => {
  const greeter = service("greeter", { greet: async () => "hello" });
  const counter = object("counter", { add: async () => 1 });

  for (const [what, passed] of [
    ["nothing", undefined],
    ["null", null],
    ["a name", "greeter/greet"],
    ["a definition instead of one of its handlers", greeter],
    ["a reference without a kind", { service: "greeter", handler: "greet" }],
    ["a reference of an unknown kind", { service: "greeter", handler: "greet", kind: "virtual" }],
    ["a reference whose names are no texts", { service: 1, handler: 2, kind: "plain" }],
  ] as const) {
    it(`that passes ${what} as the handler gets an error, and the engine keeps running`, async () => {
      await using engine = await createTestEngine({ services: [greeter, counter] });
      const handler = passed as unknown as typeof greeter.greet;
      const rejected = { code: "request-invalid", message: /is not a handler.* such as greeter\.greet/ };
      await assert.rejects(engine.send(handler), rejected);
      await assert.rejects(engine.call(handler), rejected);
      assert.throws(() => engine.promise(handler, "key", "name"), rejected);
      assert.equal(await engine.call(greeter.greet), "hello");
    });
  }

  it("that omits a required key gets an error", async () => {
    await using engine = await createTestEngine({ services: [greeter, counter] });
    for (const key of [undefined, "", 5, {}]) {
      await assert.rejects(engine.send(counter.add, key as string), { code: "key-missing" });
    }
    assert.equal(await engine.call(counter.add, "k"), 1);
  });

  it("that names an unknown action is told the valid ones", async () => {
    await using engine = await createTestEngine({ services: [greeter] });
    const handle = await engine.send(greeter.greet);
    await assert.rejects(handle.act("restrat"), {
      code: "request-invalid",
      message: /did you mean "restart"/,
    });
  });

  it("that passes options of the wrong type is rejected, and the engine keeps running", async () => {
    await using engine = await createTestEngine({ services: [greeter, counter] });
    const options = { idempotencyKey: {} as string };
    await assert.rejects(engine.send(greeter.greet, undefined, options), { code: "request-invalid" });
    assert.equal(await engine.call(greeter.greet), "hello");
  });
});

describe("a call from a handler with a multi-megabyte key", () => {
  it("fails with a descriptive error", async () => {
    const shelf = object("shelf", { look: async () => 1 });
    const reader = service("reader", { read: (ctx) => ctx.call(shelf.look, "x".repeat(2_000_000)) });
    await using engine = await createTestEngine({ services: [shelf, reader] });
    await assert.rejects(engine.call(reader.read), /A key has 2000000 characters, but the limit is 65536/);
  });
});

describe("a service", () => {
  it("propagates a failure with its message, code and data", async () => {
    const shop = service("shop", {
      buy: async () => {
        throw new TerminalError("sold out", { code: "sold-out", status: 410, data: { left: 0 } });
      },
    });
    await using engine = await createTestEngine({ services: [shop] });
    await assert.rejects(engine.call(shop.buy), {
      name: "InvocationFailedError",
      message: "sold out",
      code: "sold-out",
      status: 410,
      data: { left: 0 },
    });
  });

  it("gives a handler its headers and idempotency key", async () => {
    const echo = service("echo", {
      show: async (ctx, _input: string) => ({
        trace: ctx.headers.get("x-trace"),
        key: ctx.idempotencyKey,
        attempt: ctx.attempt,
      }),
    });
    await using engine = await createTestEngine({ services: [echo] });
    const shown = await engine.call(echo.show, "", {
      idempotencyKey: "k1",
      headers: { "X-Trace": "t" },
    });
    assert.deepEqual(shown, { trace: "t", key: "k1", attempt: 1 });
  });

  it("that is not registered is rejected with an error that names it", async () => {
    await using engine = await createTestEngine({ services: [] });
    const greeter = service("greeter", { greet: async () => "hello" });
    await assert.rejects(engine.call(greeter.greet), { code: "service-not-found", message: /"greeter"/ });
  });
});

describe("an object", () => {
  it("runs its exclusive handlers one at a time for each key, in call order", async () => {
    const order: string[] = [];
    let running = 0;
    const account = object("account", {
      post: async (ctx, entry: number) => {
        running += 1;
        assert.equal(running, 1, "two exclusive handlers at once");
        await ctx.run("post", () => new Promise<void>((resolve) => void setImmediate(resolve)));
        order.push(`${ctx.key}${entry}`);
        await ctx.sleep("10ms");
        running -= 1;
      },
    });
    await using engine = await createTestEngine({ services: [account] });
    const handles = await Promise.all(
      Array.from({ length: 10 }, (_, i) => engine.send(account.post, "a", i)),
    );
    await engine.advance("1s");
    await Promise.all(handles.map((handle) => handle.attach()));
    assert.deepEqual(
      order,
      Array.from({ length: 10 }, (_, i) => `a${i}`),
    );
  });

  it("runs shared handlers concurrently with an exclusive one, with read-only access to its state", async () => {
    const gate = new Gate();
    const account = object("account", {
      fill: async (ctx) => {
        ctx.state.set("total", 1);
        await ctx.run("wait", () => gate.pass());
        ctx.state.set("total", 2);
      },
      total: shared({}, async (ctx) => ctx.state.get("total")),
      cheat: shared({}, async (ctx) =>
        (ctx.state as unknown as { set(key: string, value: number): void }).set("total", 9),
      ),
    });
    await using engine = await createTestEngine({ services: [account] });
    const filling = await engine.send(account.fill, "a");
    await until(() => rowOf(engine, filling.invocationId).commandCount === 3);
    assert.equal(await engine.call(account.total, "a"), 1);
    const cheating = await engine.send(account.cheat, "a");
    await until(() => statusOf(engine, cheating.invocationId) === "paused");
    assert.match(rowOf(engine, cheating.invocationId).events.at(-1)?.message ?? "", /cannot write state/);
    gate.open();
    await filling.attach();
    assert.equal(await engine.call(account.total, "a"), 2);
  });
});

describe("a workflow", () => {
  const order = workflow(
    "order",
    {},
    async (ctx, item: string) => {
      ctx.state.set("item", item);
      await ctx.sleep("1h");
      return `shipped ${item}`;
    },
    {
      item: async (ctx) => ctx.state.get<string>("item"),
    },
  );

  it("runs once per key, and rejects a second start", async () => {
    await using engine = await createTestEngine({ services: [order] });
    const handle = await engine.send(order, "o1", "book");
    await assert.rejects(engine.send(order, "o1", "pen"), { code: "workflow-already-started" });
    await engine.advance("2h");
    await assert.rejects(engine.send(order, "o1", "pen"), { code: "workflow-already-started" });
    assert.equal(await handle.attach(), "shipped book");
    assert.equal(await handle.attach(), "shipped book");
    const other = await engine.send(order, "o2", "pen");
    await engine.advance("2h");
    assert.equal(await other.attach(), "shipped pen");
  });

  it("can be addressed by its key, whether or not it has started", async () => {
    await using engine = await createTestEngine({ services: [order] });
    const run = engine.workflow(order, "o1", { scope: "acme" });
    const missing = { code: "invocation-not-found", message: /"order" has not been started for key "o1"/ };
    await assert.rejects(run.attach(), missing);
    await assert.rejects(run.output(), missing);
    const { invocationId, status } = await run.submit("book");
    assert.equal(status, "Accepted");
    assert.deepEqual(await run.submit("pen"), { invocationId, status: "PreviouslyAccepted" });
    assert.equal(await run.output(), undefined);
    await engine.advance("2h");
    assert.deepEqual(await run.output(), { value: "shipped book" });
    assert.equal(await run.attach(), "shipped book");

    const cancelled = engine.workflow(order, "o1");
    await cancelled.submit("lamp");
    await cancelled.cancel();
    await assert.rejects(cancelled.attach(), { status: 409 });
    await assert.rejects(cancelled.output(), { status: 409 });
    assert.throws(() => engine.workflow(order.handlers.item, "o1"), /is not a workflow/);
  });

  it("keeps its outcome and state for attach and output until retention expires, and can then start again", async () => {
    const looker = service("looker", {
      output: async (ctx, key: string) => (await ctx.output({ workflow: order, key }))?.value,
      attach: async (ctx, key: string) => ctx.attach({ workflow: order, key }),
    });
    await using engine = await createTestEngine({ services: [order, looker] });
    const handle = await engine.send(order, "o1", "book");
    assert.equal(await engine.call(looker.output, "o1"), undefined);
    const attached = engine.call(looker.attach, "o1");
    await engine.advance("2h");
    assert.equal(await attached, "shipped book");
    await engine.advance("22h");
    assert.equal(await engine.call(looker.output, "o1"), "shipped book");
    assert.equal(await engine.call(looker.attach, "o1"), "shipped book");
    await engine.advance("3h");
    assert.equal(statusOf(engine, handle.invocationId), "gone");
    assert.equal(await engine.call(order.handlers.item, "o1"), undefined);
    await assert.rejects(engine.call(looker.attach, "o1"), { status: 404 });
    await engine.send(order, "o1", "pen");
    await engine.settle();
    assert.equal(await engine.call(order.handlers.item, "o1"), "pen");
  });

  it("that a handler calls a second time fails that call as already started", async () => {
    const caller = service("caller", { start: async (ctx) => ctx.call(order, "o1", "pen") });
    await using engine = await createTestEngine({ services: [order, caller] });
    await engine.send(order, "o1", "book");
    await assert.rejects(engine.call(caller.start), { status: 409, message: /already started/ });
  });

  it("derives its key from its input if the definition specifies that", async () => {
    const deploy = workflow(
      "deploy",
      { input: z.object({ app: z.string() }), key: ({ app }) => `app:${app}` },
      async (ctx) => ctx.key,
    );
    await using engine = await createTestEngine({ services: [deploy] });
    const handle = await engine.send(deploy, { app: "shop" });
    assert.equal(rowOf(engine, handle.invocationId).target.key, "app:shop");
    assert.equal(await handle.attach(), "app:shop");
  });
});

describe("an idempotency key", () => {
  let runs = 0;
  const pay = service("pay", {
    charge: async (ctx, cents: number) => {
      await ctx.run("charge", () => {
        runs += 1;
      });
      return `charged ${cents}`;
    },
    refund: async (_ctx, cents: number) => `refunded ${cents}`,
  });
  const account = object("account", {
    charge: async (ctx, cents: number) => `${ctx.key} charged ${cents}`,
  });

  it("deduplicates both concurrent and later calls to the same handler", async () => {
    runs = 0;
    await using engine = await createTestEngine({ services: [pay] });
    const options = { idempotencyKey: "order 1" };
    const results = await Promise.all([1, 2, 3].map(() => engine.call(pay.charge, 5, options)));
    assert.deepEqual(results, ["charged 5", "charged 5", "charged 5"]);
    assert.equal(await engine.call(pay.charge, 5, options), "charged 5");
    assert.equal(runs, 1);
    const first = await engine.send(pay.charge, 5, options);
    assert.equal((await engine.send(pay.charge, 5, options)).invocationId, first.invocationId);
  });

  it("with a different input causes a conflict instead of returning the old response", async () => {
    await using engine = await createTestEngine({ services: [pay] });
    await engine.call(pay.charge, 5, { idempotencyKey: "order 1" });
    await assert.rejects(engine.call(pay.charge, 6, { idempotencyKey: "order 1" }), {
      code: "idempotency-conflict",
      status: 409,
      message: /different input/,
    });
  });

  it("is scoped to one handler and one key", async () => {
    await using engine = await createTestEngine({ services: [pay, account] });
    const options = { idempotencyKey: "order 1" };
    assert.equal(await engine.call(pay.charge, 5, options), "charged 5");
    assert.equal(await engine.call(pay.refund, 6, options), "refunded 6");
    assert.equal(await engine.call(account.charge, "a", 7, options), "a charged 7");
    assert.equal(await engine.call(account.charge, "b", 8, options), "b charged 8");
  });
});

it("a call that would wait for its caller's lock fails immediately, names the holder, and frees the lock", async () => {
  const box = object("box", { callSelf: (ctx) => ctx.call(box.pass, ctx.key), pass: async () => "passed" });
  await using engine = await createTestEngine({ services: [box] });
  const { invocationId, attach } = await engine.send(box.callSelf, "k");
  await assert.rejects(
    attach(),
    new RegExp(`Deadlock: box/k/callSelf \\(${invocationId}\\) calls .*Use a one-way send`),
  );
  assert.equal(await engine.call(box.pass, "k"), "passed");
});
