/** Tests what an undo function knows about its step, what it can report, and how a handler discards it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { CancelledError, object, OutcomeUnknownError, service, TerminalError } from "@holdfast/sdk";
import * as v1 from "@holdfast/sdk/v1";
import { Gate } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { Bank, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { Outage } from "../../hosts/embedded/testing/outage.ts";
import { rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";

async function start(go, options = {}) {
  const flow = service("flow", { cancellation: "strict", undoIfUnknown: true, ...options }, { go });
  const engine = await createTestEngine({ services: [flow], log: () => {} });
  const handle = await engine.send(flow.go);
  await engine.advance("1m");
  return { engine, handle, id: handle.invocationId, [Symbol.asyncDispose]: () => engine.close() };
}

function reject(): never {
  throw new TerminalError("rejected");
}

function reportUnknown(): never {
  throw new OutcomeUnknownError();
}

describe("the undo of a step with an unknown outcome", () => {
  it("reads the step's key, which a restart reuses until an undo returns normally", async () => {
    const [stepKeys, seenKeys, ownKeys] = [[], [], []];
    const charge = ({ idempotencyKey }) => {
      stepKeys.push(idempotencyKey);
      throw new Error("no response");
    };
    const undo = (_, { stepKey, idempotencyKey }) => {
      seenKeys.push(stepKey);
      if (ownKeys.push(idempotencyKey) === 1) reportUnknown();
    };
    await using run = await start((ctx) => ctx.run("charge", charge, { retry: { attempts: 1 }, undo }));
    await assert.rejects(run.handle.attach(), /step "charge" may have taken effect and was not undone/);
    await restart(run.engine, await restart(run.engine, run.id));
    assert.deepEqual(seenKeys, stepKeys);
    assert.deepEqual(
      stepKeys.map((key) => stepKeys.indexOf(key)),
      [0, 0, 2],
    );
    assert.equal(new Set([...stepKeys, ...ownKeys]).size, 5);
  });

  it("makes a restart ask if it may have reversed the step before it reported an unknown outcome", async () => {
    for (const hasResult of [false, true]) {
      const bank = new Bank();
      if (!hasResult) bank.silent.add("ada");
      const refund = (_, { attempt }) =>
        hasResult || attempt > 1 ? reportUnknown() : assert.fail("no response");
      await using run = await start((ctx) =>
        bank.charge(ctx, "ada", { undo: { run: refund, retry: {} } }).then(reject),
      );
      assert.deepEqual(await questionsOf(restart(run.engine, run.id)), ["undo-unknown: charge ada"]);
    }
  });

  it("runs if the step itself reports that outcome", async () => {
    const undone = [];
    await using _ = await start((ctx) =>
      ctx.run("charge", reportUnknown, { undo: () => undone.push("charge") }),
    );
    assert.deepEqual(undone, ["charge"]);
  });
});

describe("a result that arrives after the abort", () => {
  const booking = { id: "h-1", at: new Date(5) };

  for (const cancellation of ["once", "strict"]) {
    it(`reaches every execution of the undo, also after a crash (${cancellation})`, async () => {
      const [gate, received] = [new Gate(), []];
      const undo = {
        run: (result) => assert.ok(received.push(result) > 1),
        retry: { initial: "1h", max: "1h" },
      };
      const book = () => gate.pass().then(() => booking);
      const { engine, handle, id } = await start((ctx) => ctx.run("hotel", book, { undo }), { cancellation });
      await handle.cancel();
      await engine.advance("1s");
      gate.open();
      await engine.advance("1m");
      assert.deepEqual(received, [booking]);
      await using restarted = await engine.restart();
      await restarted.advance("2h");
      await assert.rejects(restarted.handle(id).attach(), { cancelReason: "request" });
      assert.deepEqual(received, [booking, booking]);
    });
  }

  it("reaches the undo if it arrives between two attempts", async () => {
    const [gate, received] = [new Gate(), []];
    await using run = await start(async (ctx) => {
      const options = { timeout: "1s", retry: { attempts: 1 }, undo: (result) => received.push(result) };
      await ctx.run("hotel", () => gate.pass().then(() => booking), options).finally(() => ctx.sleep("1d"));
    });
    assert.equal(rowOf(run.engine, run.id).status, "suspended");
    gate.open();
    await run.engine.advance("2d");
    assert.deepEqual(received, [booking]);
  });

  it("does not reach the undo of a restart, whose step has a new key", async () => {
    const [gate, received] = [new Gate(), []];
    const book = ({ signal }) =>
      gate.arrivals === 0 ? gate.pass().then(() => booking) : new Gate().pass(signal);
    await using run = await start((ctx) =>
      ctx.run("hotel", book, { undo: (result) => received.push(result) }),
    );
    await run.handle.cancel();
    await run.engine.advance("1s");
    gate.open();
    await run.engine.advance("1m");
    await run.engine.handle(await restart(run.engine, run.id)).cancel();
    await run.engine.advance("1m");
    assert.deepEqual(received, [booking, undefined]);
  });
});

describe("ctx.pointOfNoReturn", () => {
  /** Charges, waits an hour for the packing, and then ships. Shipping takes a day, and ends with `finish`. */
  async function startOrder(finish = () => {}, options = {}) {
    const events = [];
    const run = await start(async (ctx) => {
      await ctx.run("charge", () => {}, { undo: () => events.push("refund") });
      await ctx.sleep("1h").catch(() => {});
      const result = await ctx.pointOfNoReturn(async (c) => {
        await c.run("label", () => events.push("label"), { undo: () => events.push("undo label") });
        await c.sleep("1d");
        await c.run("ship", () => (finish(), events.push("ship")));
        return "shipped";
      });
      await ctx.run("notify", () => events.push(result), { undo: () => events.push("undo notify") });
      reject();
    }, options);
    return { ...run, events, pack: () => run.engine.advance("1h") };
  }

  it("returns the result of the work, and discards only the undos up to its end", async () => {
    await using run = await startOrder();
    await run.pack();
    await run.engine.advance("2d");
    assert.deepEqual(run.events, ["label", "ship", "shipped", "undo notify"]);
    assert.equal(notUndone(run), undefined);
  });

  it("finishes the work after a cancellation, and undoes nothing", async () => {
    await using run = await startOrder();
    await run.pack();
    await run.handle.cancel();
    await run.engine.advance("2d");
    await assert.rejects(run.handle.attach(), /Cancelled/);
    assert.deepEqual(run.events, ["label", "ship"]);
  });

  it("does not start the work of a cancelled handler", async () => {
    await using run = await startOrder();
    await run.handle.cancel();
    await run.engine.advance("2d");
    await assert.rejects(run.handle.attach(), /"pointOfNoReturn"/);
    assert.deepEqual(run.events, ["refund"]);
  });

  for (const isCancelled of [false, true]) {
    it(`keeps the undos if the work fails${isCancelled ? " after a cancellation" : ""}`, async () => {
      await using run = await startOrder(reject);
      await run.pack();
      if (isCancelled) await run.handle.cancel();
      await run.engine.advance("2d");
      assert.deepEqual(run.events, ["label", "undo label", "refund"]);
    });
  }

  const notUndone = ({ engine, id }) =>
    new Map(rowOf(engine, id).result.failure.metadata).get("holdfast.not-undone");

  /** Charges, and then runs `work`. Cancels the invocation after a minute, and lets it end. */
  async function cancelDuring(work) {
    const events = [];
    const run = await start(async (ctx) => {
      await ctx.run("charge", () => {}, { undo: () => events.push("refund") });
      return await work(ctx, (c, name) => c.run(name, () => events.push(name)));
    });
    await run.handle.cancel();
    await run.engine.advance("12h");
    return { ...run, events };
  }

  it("protects the handler's own context inside the function", async () => {
    await using run = await cancelDuring((ctx, step) =>
      ctx.pointOfNoReturn(async () => {
        await ctx.sleep("6h");
        await ctx.pointOfNoReturn(() => step(ctx, "label"));
        await step(ctx, "ship");
        return ctx.cancelSignal.aborted;
      }),
    );
    assert.deepEqual(run.events, ["label", "ship"]);
    assert.equal(await run.handle.attach(), false);
  });

  it("protects no other branch, and no code after the function", async () => {
    await using run = await cancelDuring(async (ctx, step) => {
      let detached;
      await Promise.allSettled([
        ctx.pointOfNoReturn(async () => {
          await ctx.sleep("1h");
          detached = ctx.sleep("1h").then(() => step(ctx, "detached"));
          await step(ctx, "ship");
        }),
        ctx.sleep("30m").finally(() => step(ctx, "other branch")),
      ]);
      await detached;
    });
    assert.deepEqual(run.events, ["ship"]);
    await assert.rejects(run.handle.attach(), /"other branch", "detached"/);
  });

  it("succeeds despite the cancellation, even if a timer has lost a race", async () => {
    await using run = await cancelDuring(async (ctx) => {
      await ctx.race([ctx.sleep("1s"), ctx.sleep("9d")]);
      await ctx.pointOfNoReturn((c) => c.sleep("1h"));
      await ctx.cleanup((c) => c.sleep("6h"));
      return "shipped";
    });
    assert.equal(await run.handle.attach(), "shipped");
  });

  it("ends as cancelled if the handler ignores a rejected or interrupted operation", async () => {
    const ship = (ctx) => ctx.pointOfNoReturn((c) => c.sleep("1h"));
    for (const work of [
      (ctx, step) => ship(ctx).then(() => step(ctx, "notify").catch(() => {})),
      (ctx) => Promise.allSettled([ship(ctx), ctx.signal("paid")]),
    ]) {
      await using run = await cancelDuring(work);
      await assert.rejects(run.handle.attach(), /Cancelled/);
    }
  });

  it("lets a cancelled caller compensate the callee", async () => {
    const events = [];
    const warehouse = v1.service("warehouse", {
      ship: (ctx) =>
        ctx.pointOfNoReturn((c) => c.sleep("1d").then(() => c.run("ship", () => events.push("ship")))),
      recall: (ctx) => ctx.run("recall", () => events.push("recall")),
    });
    const orders = v1.service("orders", {
      place: async (ctx) => {
        await ctx.run("charge", () => {}, { undo: () => events.push("refund") });
        await ctx.call(warehouse.ship, undefined, { undo: (_, call) => call(warehouse.recall) });
      },
    });
    await using engine = await createTestEngine({ services: [warehouse, orders], log: () => {} });
    const handle = await engine.send(orders.place);
    await engine.advance("1m");
    await handle.cancel();
    await engine.advance("2d");
    assert.deepEqual(events, ["ship", "recall", "refund"]);
  });

  it("reports failed work after a cancellation only if no undo covers it", async () => {
    for (const [work, expected] of [
      [(c) => c.run("ship", reject), undefined],
      [(c) => c.run("ship", reportUnknown, { undo: () => {} }), undefined],
      [(c) => c.run("ship", reportUnknown), /^point of no return: /],
      [() => assert.fail("defect"), /^point of no return: .*defect/],
      [(_, earlier) => earlier, /^point of no return: it awaited an operation that started outside it/],
    ]) {
      await using run = await cancelDuring((ctx) => {
        const earlier = ctx.signal("packed");
        return ctx.pointOfNoReturn((c) => c.sleep("1h").then(() => work(c, earlier)));
      });
      assert.deepEqual(run.events, ["refund"]);
      assert.match(notUndone(run) ?? "", expected ?? /^$/);
    }
  });

  const DISCARDED = "a point of no return discarded its undo while other work was in flight";
  for (const [when, delay, chargeTime, refunds, discarded] of [
    ["finished before", "1s", "0s", [], ["charge a", "charge b"]],
    ["started during", "30m", "0s", ["refund b"], ["charge a"]],
    ["was running at the start of", "1s", "30m", ["refund b"], ["charge a"]],
  ]) {
    it(`refunds or names another item's charge that ${when} the work`, async () => {
      const events = [];
      const bank = v1.service("bank", {
        charge: (ctx, time) => ctx.sleep(time),
        refund: (ctx) => ctx.run("refund", () => events.push("refund b")),
      });
      const charge = (ctx, item) =>
        ctx.run(`charge ${item}`, () => {}, { undo: () => events.push(`refund ${item}`) });
      const shipA = async (ctx) => {
        await charge(ctx, "a");
        await ctx.sleep("1m");
        await ctx.pointOfNoReturn((c) => c.sleep("1h"));
      };
      const rejectB = async (ctx) => {
        await ctx.sleep(delay);
        if (chargeTime === "0s") await charge(ctx, "b");
        else await ctx.call(bank.charge, chargeTime, { undo: (_, call) => call(bank.refund) });
        await ctx.pointOfNoReturn((c) => c.sleep("1d").then(() => c.run("ship b", reject)));
      };
      const orders = v1.service("orders", { place: (ctx) => Promise.all([shipA(ctx), rejectB(ctx)]) });
      await using engine = await createTestEngine({ services: [bank, orders], log: () => {} });
      const { invocationId: id } = await engine.send(orders.place);
      await engine.advance("2d");
      assert.deepEqual(events, refunds);
      assert.equal(notUndone({ engine, id }), discarded.map((name) => `${name}: ${DISCARDED}`).join("\n"));
    });
  }

  it("stays rejected in a replay if the cleanup discards the undos", async () => {
    const events = [];
    await using run = await start(async (ctx) => {
      await ctx.run("charge", () => {}, { undo: () => events.push("refund") });
      await ctx.sleep("1h").catch(() => {});
      try {
        await ctx.pointOfNoReturn((c) => c.run("ship", () => events.push("ship")));
      } catch {
        await ctx.cleanup(async (c) => {
          c.discardUndos();
          await c.sleep("1d");
          await c.run("issue voucher", () => events.push("voucher"));
        });
      }
    });
    await run.handle.cancel();
    await run.engine.advance("2d");
    assert.deepEqual(events, ["voucher"]);
  });

  it("requires the strict rule", async () => {
    await using run = await startOrder(undefined, { cancellation: "once" });
    await run.pack();
    assert.match(
      rowOf(run.engine, run.id).lastFailure.message,
      /pointOfNoReturn requires cancellation: "strict"/,
    );
  });
});

describe("ctx.discardUndos", () => {
  function recorder() {
    const events = [];
    const step = (ctx, name) =>
      ctx.run(name, () => events.push(name), { undo: () => events.push(`undo ${name}`) });
    return { events, step };
  }

  it("leaves later undos in place, and a restart keeps the earlier steps", async () => {
    const { events, step } = recorder();
    await using run = await start(async (ctx) => {
      await step(ctx, "charge");
      ctx.discardUndos();
      await step(ctx, "label");
      await ctx.run("ship", reject);
    });
    await restart(run.engine, run.id);
    assert.deepEqual(events, ["charge", "label", "undo label", "label", "undo label"]);
  });

  for (const isCancelledFirst of [false, true]) {
    it(`keeps its order ${isCancelledFirst ? "after" : "before"} a cancellation on replay`, async () => {
      const { events, step } = recorder();
      await using run = await start(async (ctx) => {
        await step(ctx, "charge");
        try {
          if (isCancelledFirst) await ctx.signal("packed").catch(() => {});
          ctx.discardUndos();
          await ctx.signal("delivered");
        } finally {
          await ctx.cleanup((c) => c.sleep("1d"));
        }
      });
      await run.handle.cancel();
      await run.engine.advance("2d");
      await assert.rejects(run.handle.attach(), {
        message: isCancelledFirst ? /"discardUndos"/ : /^Cancelled$/,
      });
      assert.deepEqual(events, isCancelledFirst ? ["charge", "undo charge"] : ["charge"]);
    });
  }

  it("requires the strict rule", async () => {
    await using run = await start(async (ctx) => ctx.discardUndos(), { cancellation: "once" });
    assert.match(rowOf(run.engine, run.id).lastFailure.message, /requires cancellation: "strict"/);
  });

  it("works in a cleanup after the cancellation", async () => {
    const { events, step } = recorder();
    await using run = await start(async (ctx) => {
      await step(ctx, "charge");
      await ctx.cleanup((c) => c.sleep("1h").then(() => c.discardUndos()));
    });
    await run.handle.cancel();
    await run.engine.advance("2h");
    await assert.rejects(run.handle.attach(), { message: "Cancelled" });
    assert.deepEqual(events, ["charge"]);
  });
});

describe("the failure of a cancelled invocation", () => {
  it("names every operation that the strict rule rejected", async () => {
    const locks = service("locks", { release: async () => {} });
    const operations = {
      "call locks/release": (ctx) => ctx.call(locks.release),
      "send locks/release": (ctx) => ctx.send(locks.release),
      "state.set status": (ctx) => ctx.state.set("status", "stopped"),
      "state.get status": (ctx) => ctx.state.get("status"),
      "state.clearAll": (ctx) => ctx.state.clearAll(),
      "list.append log": (ctx) => ctx.state.list("log").append(1),
      "stream.write log": (ctx) => ctx.stream("log").write(1),
      "sendSignal stop": (ctx) => ctx.sendSignal(ctx.invocationId, "stop"),
      cancel: (ctx) => ctx.cancel(ctx.invocationId),
      "sleep drain": (ctx) => ctx.sleep("1s", "drain"),
      "signal drained": (ctx) => ctx.signal("drained"),
      notify: (ctx) => ctx.run("notify", () => {}),
    };
    const work = (ctx) =>
      ctx
        .sleep("1h")
        .finally(() => Promise.allSettled(Object.values(operations).map(async (run) => run(ctx))));
    // Under the older rules, the list has only steps.
    for (const [define, abandonedSteps] of [
      [v1.object, Object.keys(operations)],
      [object, ["notify"]],
    ]) {
      const jobs = define("jobs", { cancellation: "strict" }, { work });
      await using engine = await createTestEngine({ services: [jobs, locks] });
      const handle = await engine.send(jobs.work, "a");
      await engine.settle();
      await handle.cancel();
      await assert.rejects(handle.attach(), { message: /"call locks\/release"/, abandonedSteps });
    }
  });

  it("has a reason under the rule once only if the cancellation caused it", async () => {
    for (const [convert, reason] of [
      [(cause) => new TerminalError("stopped", { cause: new Error("wrapped", { cause }) }), "request"],
      [(cause) => new AggregateError([new TerminalError("sold out"), cause]), "request"],
      [() => new CancelledError(), "request"],
      [() => new TerminalError("could not cancel the booking", { status: 409 }), undefined],
    ]) {
      const go = (ctx) => ctx.sleep("1h").catch((error) => Promise.reject(convert(error)));
      await using run = await start(go, { cancellation: "once" });
      await run.handle.cancel();
      await run.engine.settle();
      assert.equal(
        new Map(rowOf(run.engine, run.id).result.failure.metadata).get("holdfast.cancel-reason"),
        reason,
      );
    }
  });
});

it("rejects a discard after a cancellation that arrived while the service was paused", async (t) => {
  const outage = new Outage();
  const shop = service(
    "shop",
    { cancellation: "strict" },
    {
      order: async (ctx) => {
        await ctx.run("charge", () => {}, { undo: () => outage.retryable("refund") });
        await ctx.sleep("1m");
        ctx.discardUndos();
        await ctx.cleanup((c) => c.run("ship", () => outage.retryable("ship")));
      },
    },
  );
  const { engine, send } = await outage.start(t, [shop]);
  const id = await send(shop.order);
  await engine.setLimitRules({ "handler:shop/*": { concurrency: 0 } });
  await engine.advance("1h");
  await engine.handle(id).cancel();
  await engine.setLimitRules({ "handler:shop/*": { concurrency: 1 } });
  // The refund fails at first, so the decision must also hold in a replay.
  await engine.advance("1m");
  outage.end();
  await engine.advance("5m");
  assert.deepEqual(outage.done, ["refund"]);
  await restart(engine, id);
  await engine.advance("5m");
  assert.deepEqual(outage.done, ["refund", "ship"]);
});
