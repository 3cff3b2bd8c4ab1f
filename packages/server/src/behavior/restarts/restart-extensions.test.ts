/** Tests that restarts neither repeat nor lose the events and list items of an invocation. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import {
  event,
  handler,
  object,
  service,
  TerminalError,
  inProcessEndpoint,
  type Context,
} from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { createTestEngine, TestEngine } from "../../hosts/embedded/test-engine.ts";
import { Bank, FROM_FAILED, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { emit, leftovers, readNow } from "../../hosts/embedded/testing/stream-harness.ts";

const shipped = event<string>("order/shipped");
const tick = event<number>("tick");

/** Starts `body`, whose charge of the account "ada" is rejected until `restart` is called. */
async function open(body, { input = null as unknown, settings = {} } = {}) {
  const bank = new Bank();
  bank.refused.add("ada");
  const received: string[] = [];
  const mail = service("mail", {
    send: handler({ on: shipped }, (ctx: Context, what) => ctx.run("send", () => void received.push(what))),
  });
  const payments = service("payments", { charge: (ctx) => bank.charge(ctx) });
  const shop = object("shop", {
    run: (ctx, given) =>
      body({ ctx, given, payments, log: ctx.state.list("log"), pay: (...rest) => bank.charge(ctx, ...rest) }),
    add: async (ctx, item: string) => ctx.state.list("log").append(item),
    set: async (ctx) => ctx.state.set("price", 2),
    items: (ctx) => ctx.state.list("log").read(),
  });
  const engine = await createTestEngine({ services: [mail, payments, shop], settings, log: () => {} });
  const { invocationId: id } = await engine.send(shop.run, "k", input);
  await engine.advance("1m");
  return {
    engine,
    shop,
    id,
    received,
    items: () => engine.call(shop.items, "k"),
    /** Returns the result of the new invocation. */
    async restart(request = FROM_FAILED) {
      bank.clearFailures();
      const { result } = rowOf(engine, await restart(engine, id, request));
      assert.equal(result?.kind, "value");
      return result.value.length === 0 ? undefined : JSON.parse(Buffer.from(result.value).toString());
    },
    [Symbol.asyncDispose]: () => engine.close(),
  };
}

async function everything({ ctx, log, pay }) {
  ctx.stream("out").write("started");
  log.append("a");
  ctx.emit(shipped, "o1");
  const first = await ctx.waitFor(tick, "k");
  const items = await log.read();
  await pay();
  log.append("b");
  return [first, await ctx.waitFor(tick, "k"), items];
}

describe("a restart from the failed step", () => {
  for (const settings of [{}, { sliceSize: 1 }]) {
    it(`keeps writes and events, and receives only the next event (${JSON.stringify(settings)})`, async () => {
      await using site = await open(everything, { settings });
      for (const count of [1, 2]) await emit(site.engine, tick, "k", count);
      await site.engine.advance("1m");
      assert.deepEqual(await site.restart(), [1, 2, ["a"]]);
      assert.deepEqual([await site.items(), site.received], [["a", "b"], ["o1"]]);
      assert.deepEqual(await readNow(site.engine, { name: "out" }), ["started", "<failed>"]);
    });

    it(`waits again for an event that had not arrived (${JSON.stringify(settings)})`, async () => {
      const body = async ({ ctx, pay }) => (await Promise.all([ctx.waitFor(tick, "k"), pay()]))[0];
      await using site = await open(body, { settings });
      await emit(site.engine, tick, "k", 7);
      assert.equal(await site.restart(), 7);
      await site.engine.advance("40d");
      assert.deepEqual(leftovers(site.engine), []);
    });
  }

  for (const [situation, payload, arrives, isWarned] of [
    ["timed out and starts again", (ctx) => ctx.invocationId, false, true],
    ["timed out and is copied", () => "o1", false, false],
    ["succeeded and starts again", (ctx) => ctx.invocationId, true, false],
  ] as const)
    it(`${isWarned ? "warns" : "does not warn"} about a wait that ${situation}`, async () => {
      await using site = await open(async ({ ctx, pay }) => {
        // The copied part ends at a command that contains the invocation's ID.
        ctx.emit(shipped, payload(ctx));
        await ctx.waitFor(tick, "k", { timeout: "2m" });
        await pay("bob");
        await pay();
      });
      if (arrives) await emit(site.engine, tick, "k", 1);
      await site.engine.advance("5m");
      const { reason } = await runCallAction(site.engine.engine, rowOf(site.engine, site.id), FROM_FAILED);
      assert.equal(
        /the wait for event `tick` had timed out, and starts again/.test(reason),
        isWarned,
        reason,
      );
    });

  it("reads a list again if it has changed", async () => {
    await using site = await open(async ({ log, pay }) => (await Promise.all([log.read(), pay()]))[0]);
    await site.engine.call(site.shop.add, "k", "late");
    assert.deepEqual(await site.restart(), ["late"]);
  });

  it("asks about an append in a catch block, but not about a stream write", async () => {
    await using site = await open(({ ctx, log, pay }) =>
      pay().catch((error) => {
        ctx.stream("out").write("failed");
        log.append("failed");
        throw error;
      }),
    );
    assert.deepEqual(await questionsOf(site.restart()), ["after-failure: list log"]);
    await site.restart({ ...FROM_FAILED, rerun: ["list log"] });
    assert.deepEqual(await site.items(), ["failed"]);
  });

  it("keeps the last step if the handler appended its result and then threw", async () => {
    let isBroken = true;
    await using site = await open(async ({ ctx, log }) => {
      log.append(await ctx.run("answer", () => "a"));
      if (isBroken) throw new TerminalError("a bug");
    });
    isBroken = false;
    await site.restart();
    assert.deepEqual(await site.items(), ["a"]);
  });

  /** The price changes after the failure, so the restart must reissue everything after the read. */
  const afterRead = (write) => async (given) => {
    await given.ctx.state.get("price");
    await write(given);
    await given.pay();
  };
  const REREAD = { ...FROM_FAILED, rereadState: true };
  const UNSAFE = {
    "clear the list `log` a second time": afterRead(({ log }) => log.read().then(() => log.clear())),
    "clear all state a second time": afterRead(({ ctx }) => [ctx.state.clearAll(), ctx.state.set("a", 1)]),
    "cleared the list `log` after its failure": async ({ log, pay }) => {
      log.append("a");
      await pay().finally(() => log.clear());
    },
    "event `tick` may be a response to step `charge bob`": async ({ ctx, pay }) => {
      await pay("bob", { undo: () => {} });
      await ctx.waitFor(tick, "k");
      await pay();
    },
  };
  for (const [reason, body] of Object.entries(UNSAFE)) {
    it(`is rejected with "${reason}"`, async () => {
      await using site = await open(body);
      await emit(site.engine, tick, "k", 1);
      await site.engine.call(site.shop.set, "k");
      await assert.rejects(site.restart(REREAD), { code: "restart-unsafe", message: new RegExp(reason) });
    });
  }

  it("does not clear a list again after another invocation has appended to it", async () => {
    await using site = await open(afterRead(({ log }) => log.clear()));
    await site.engine.call(site.shop.add, "k", "late");
    await site.engine.call(site.shop.set, "k");
    await site.restart(REREAD);
    assert.deepEqual(await site.items(), ["late"]);
  });

  it("does not let the handler read its own append after an undone step", async () => {
    await using site = await open(async ({ log, pay }) => {
      await pay("bob", { undo() {} });
      if ((await log.read()).includes("order")) return;
      log.append("order");
      await pay();
    });
    await assert.rejects(site.restart({ ...FROM_FAILED, others: "keep" }), {
      code: "restart-unsafe",
      message: /see its own later changes/,
    });
  });

  it("keeps later updates if a write or a clear followed an undone step", async () => {
    await using site = await open(async ({ ctx, log, pay }) => {
      await pay("bob", { undo() {} });
      ctx.state.set("price", 1);
      log.clear();
      await pay();
      return ctx.state.get("price");
    });
    await site.engine.call(site.shop.set, "k");
    await site.engine.call(site.shop.add, "k", "late");
    assert.deepEqual([await site.restart(), await site.items()], [2, ["late"]]);
  });

  it("repeats neither events nor appends when it reads the state again", async () => {
    await using site = await open(afterRead(({ ctx, log }) => [ctx.emit(shipped, "o1"), log.append("a")]));
    await site.engine.call(site.shop.set, "k");
    assert.deepEqual(await questionsOf(site.restart()), ["state-changed: state price"]);
    await site.restart(REREAD);
    assert.deepEqual([site.received, await site.items()], [["o1"], ["a"]]);
  });

  it("gives a callee its own ID if it is issued together with a kept event", async () => {
    await using site = await open(async ({ ctx, pay, payments }) => {
      await pay("bob", { undo() {} });
      ctx.emit(shipped, "o1");
      const call = ctx.call(payments.charge);
      await call;
      return call.invocationId;
    });
    assert.match(await site.restart({ ...FROM_FAILED, others: "keep" }), /^inv_/);
  });

  it("asks about an edit of an input that was appended", async () => {
    const body = async ({ log, given, pay }) => [log.append(given.name), await pay()];
    await using site = await open(body, { input: { name: "old" } });
    const edit = { ...FROM_FAILED, patch: { name: "new" } };
    assert.deepEqual(await questionsOf(site.restart(edit)), ["old-value: list log"]);
    await site.restart({ ...edit, others: "rerun" });
    assert.deepEqual(await site.items(), ["old", "new"]);
  });
});

describe("a restart from the start", () => {
  it("lists the events and writes that it repeats, and receives the same events", async () => {
    await using site = await open(everything);
    for (const count of [1, 2]) await emit(site.engine, tick, "k", count);
    await site.engine.advance("1m");
    const request = { action: "restart", fromCommand: 0 } as const;
    const row = rowOf(site.engine, site.id);
    const { plan } = await runCallAction(site.engine.engine, row, { ...request, dryRun: true });
    assert.deepEqual(
      plan?.again.map(({ type }) => type),
      ["WriteStream", "AppendList", "EmitEvent", "RequestEvent", "Run"],
    );
    assert.deepEqual(await site.restart(request), [1, 2, ["a", "a"]]);
  });

  it("accepts an edited batch with a custom codec", async () => {
    const batches: number[][] = [];
    let id = "";
    const sum = service("sum", {
      add: handler({ on: tick, batch: { size: 2, within: "1s" } }, async (ctx, counts) => {
        id ||= ctx.invocationId;
        batches.push(counts);
      }),
    });
    const codec = {
      encode: (value) => Buffer.from(JSON.stringify(value ?? null)),
      decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()),
    };
    const endpoints = new Map([["embedded", inProcessEndpoint([sum], { codec })]]);
    await using engine = await TestEngine.open({ services: [] }, { endpoints });
    for (const count of [1, 2]) await emit(engine, tick, "", count);
    await engine.advance("1m");
    await restart(engine, id, { action: "restart", fromCommand: 0, input: [10, 20] });
    assert.deepEqual(batches, [
      [1, 2],
      [10, 20],
    ]);
  });
});
