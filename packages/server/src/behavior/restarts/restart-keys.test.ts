/** Tests which requests a restart from the failed step sends to a bank, for many kinds of handlers. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "node:test";

import { latestRestartId } from "@holdfast/engine";
import { handler, object, service, TerminalError } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";
import { z } from "zod";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import {
  Bank,
  FROM_FAILED,
  questionsOf,
  restart,
  restartKeepingLaterWork,
  restartFailures,
} from "../../hosts/embedded/testing/bank.ts";
import { request, rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const ALL = ["a", "b", "c", "d"];
const undo = () => {};

async function open(body) {
  const bank = new Bank();
  const payments = service("payments", {
    charge: (ctx, account: string) => bank.charge(ctx, account),
    order: (ctx, { account }) => bank.charge(ctx, account),
    twice: (ctx, account: string) => bank.charge(ctx, "fee").then(() => bank.charge(ctx, account)),
  });
  const shop = object("shop", {
    run: (ctx) =>
      body({
        ctx,
        bank,
        payments,
        pay: (...rest) => bank.charge(ctx, ...rest),
        note: (name, options) => ctx.run(name, () => {}, options),
      }),
    hold: (ctx) => ctx.sleep("1h"),
  });
  const engine = await createTestEngine({ services: [payments, shop], log: () => {} });
  const start = async () => {
    const { invocationId } = await engine.send(shop.run, "k");
    await engine.advance("1m");
    return invocationId;
  };
  return { bank, engine, shop, start };
}

function giveUpOn(results) {
  const count = results.filter(({ status }) => status === "rejected").length;
  if (count > 0) throw new TerminalError(`${count} are not paid`);
}

/** `asked` lists the bank's requests after the restart, and `charged` lists all of its charges. */
const CASES = {
  "concurrent steps, two of which are rejected": {
    body: async ({ pay }) => giveUpOn(await Promise.allSettled(ALL.map((each) => pay(each, {}, "charge")))),
    refused: "bc",
    asked: "bc",
    charged: "abcd",
  },
  "concurrent steps followed by a report": {
    body: async ({ pay, note }) => {
      const results = await Promise.allSettled(ALL.map((each) => pay(each)));
      await note("report", { repeatable: true });
      giveUpOn(results);
    },
    refused: "b",
    silent: "d",
    asked: "bd",
    charged: "abcd",
  },
  "concurrent calls whose callees partially completed": {
    body: ({ ctx, payments }) => Promise.all(ALL.map((each) => ctx.call(payments.twice, each))),
    refused: "b",
    silent: "c",
    asked: "bc",
    charged: "abcdfeefeefeefee",
  },
  "a call with an idempotency key": {
    body: ({ ctx, payments }) => ctx.call(payments.twice, "a", { idempotencyKey: "order-7" }),
    silent: "a",
    asked: "a",
    charged: "afee",
  },
  "a loop that continues after failures": {
    from: "all-failed",
    body: async ({ pay }) => {
      const results = [];
      for (const each of [...ALL, "e"]) results.push(...(await Promise.allSettled([pay(each)])));
      giveUpOn(results);
    },
    refused: "bd",
    asked: "bd",
    charged: "abcde",
  },
  "a rejected payment that succeeded with another card": {
    body: async ({ pay }) => {
      await pay("a").catch(() => pay("b"));
      await pay("c");
    },
    refused: "ac",
    asked: "c",
    charged: "bc",
  },
  "a fallback card after a step that is undone": {
    body: async ({ pay }) => {
      await pay("d", { undo });
      await pay("a").catch(() => pay("b"));
      await pay("c");
    },
    refused: "ac",
    asked: "cd",
    charged: "bcdd",
  },
  "a step concurrent with one that is undone": {
    body: ({ pay }) => Promise.all([pay("a", { undo }), pay("b")]).then(() => pay("c")),
    refused: "c",
    asked: "ac",
    charged: "aabc",
  },
  "a step whose undo is rejected": {
    body: async ({ pay }) => {
      await pay("a", { undo: () => Promise.reject(new TerminalError("no refunds")) });
      await pay("b");
    },
    refused: "b",
    asked: "b",
    charged: "ab",
  },
  "calls and sends after a step that is undone": {
    body: async ({ ctx, pay, payments }) => {
      await pay("a", { undo });
      await ctx.call(payments.charge, "b");
      await ctx.send(payments.charge, "c");
      await ctx.call(payments.twice, "d");
    },
    silent: "d",
    asked: "ad",
    charged: "aabcdfee",
  },
  "a message to the customer after the failure": {
    choices: { rerun: ["tell the customer"], keep: ["earlier steps"] },
    body: async ({ pay, note }) => {
      await pay("a");
      await pay("b").catch(async (cause) => {
        await note("tell the customer");
        throw new TerminalError("no order", { cause });
      });
    },
    refused: "b",
    asked: "b",
    charged: "ab",
  },
  "a message, and then an error thrown by the handler": {
    choices: { others: "rerun" },
    body: ({ pay, note }) =>
      pay("a").catch(() => note("send mail").then(() => giveUpOn([{ status: "rejected" }]))),
    refused: "a",
    asked: "a",
    charged: "a",
  },
  "a lock that is released at the end": {
    from: "all-failed",
    body: ({ pay, note }) =>
      pay("a")
        .then(() => pay("b"))
        .finally(() => note("release lock")),
    refused: "b",
    asked: "b",
    charged: "ab",
  },
  "a second card concurrent with a failure": {
    body: ({ pay }) => Promise.all([pay("a").catch(() => pay("b")), pay("c")]),
    refused: "ac",
    asked: "c",
    charged: "bc",
  },
  "concurrent chains whose steps have the same names": {
    body: ({ pay }) =>
      Promise.all(
        ["a", "b"].map((each) => pay(each, {}, "fee").then(() => pay(each.toUpperCase(), {}, "charge"))),
      ),
    refused: "b",
    asked: "Bb",
    charged: "ABab",
  },
  "a call whose input comes from a step that is undone": {
    body: async ({ ctx, pay, payments }) => {
      const reservation = await ctx.run("reserve", ({ idempotencyKey }) => idempotencyKey, { undo });
      await ctx.call(payments.order, { account: "a", reservation });
      await pay("b");
    },
    refused: "b",
    asked: "b",
    charged: "ab",
  },
  "a handler that throws its own error after its payments": {
    body: async ({ bank, pay }) => {
      await pay("a");
      await pay("b");
      if (bank.refused.size > 0) throw new TerminalError("a mistake in the code");
    },
    refused: "x",
    asked: "",
    charged: "ab",
  },
  "a payment that the handler refunded in an ordinary step": {
    choices: { repeatSteps: ["charge a"], rerun: ["refund"] },
    body: ({ pay, note }) =>
      pay("a").then(() => pay("b").catch((error) => note("refund").then(() => Promise.reject(error)))),
    refused: "b",
    asked: "ab",
    charged: "aab",
  },
  "a second card, and then an error thrown by the handler": {
    choices: { keep: ["charge a"] },
    body: async ({ bank, pay }) => {
      await pay("a").catch(() => pay("b"));
      if (bank.refused.size > 0) throw new TerminalError("a mistake in the code");
    },
    refused: "a",
    asked: "",
    charged: "b",
  },
  "an answered request before a step that is undone": {
    choices: { keep: ["received signals"] },
    body: async ({ ctx, pay, note }) => {
      const { id, promise } = ctx.awakeable();
      await note("ask");
      await pay("a", { undo });
      ctx.resolveAwakeable(id);
      await promise;
      await pay("b");
    },
    refused: "b",
    asked: "ab",
    charged: "aab",
  },
  "an undo that may have taken effect, and did not": {
    choices: { keep: ["charge a"] },
    body: async ({ pay }) => {
      await pay("a", { undo: { run: () => Promise.reject(new Error("timeout")), retry: { attempts: 1 } } });
      await pay("b");
    },
    refused: "b",
    asked: "b",
    charged: "ab",
  },
  "an at-most-once step whose response was lost": {
    choices: { rerun: ["charge a"] },
    body: ({ pay }) => pay("a", { atMostOnce: true, retry: undefined }),
    silent: "a",
    asked: "a",
    charged: "a",
  },
  "concurrent sends after a step that is undone and a clock read": {
    body: async ({ ctx, pay, payments }) => {
      await pay("a", { undo });
      const at = await ctx.date.now();
      const order = (account) =>
        pay(account.toUpperCase()).then(() => ctx.send(payments.order, { account, at }));
      await Promise.all([order("c"), order("d")]);
      await pay("b");
    },
    refused: "b",
    asked: "ab",
    charged: "CDaabcd",
  },
  "a caught failure of a repeatable step after a step that is undone": {
    body: async ({ pay }) => {
      await pay("d", { undo });
      await pay("a", { repeatable: true }).catch(() => pay("b"));
      await pay("c");
    },
    refused: "ac",
    asked: "cd",
    charged: "bcdd",
  },
  "an at-most-once step that shares its name with successful ones": {
    choices: { rerun: ["wire"] },
    body: async ({ pay }) => {
      for (const each of ["a", "b", "c"]) await pay(each, { atMostOnce: true, retry: undefined }, "wire");
    },
    silent: "c",
    asked: "c",
    charged: "abc",
  },
  "a call whose idempotency key is the invocation's ID": {
    body: async ({ ctx, pay, payments }) => {
      await ctx.call(payments.charge, "a", { idempotencyKey: ctx.invocationId });
      await pay("b");
    },
    refused: "b",
    asked: "b",
    charged: "ab",
  },
  "a concurrent send that the original did not reach": {
    body: async ({ ctx, pay, payments }) => {
      const first = pay("x", { undo }).then(() => ctx.send(payments.charge, "c"));
      const second = pay("y", { undo })
        .then(() => pay("b"))
        .then(() => ctx.send(payments.charge, "d"));
      await Promise.all([first, second]);
    },
    refused: "b",
    asked: "bdxy",
    charged: "bcdxxyy",
  },
  "a step that stops retrying after a lost response": {
    body: ({ ctx, bank }) =>
      ctx.run(
        "charge",
        ({ idempotencyKey, attempt }) => {
          if (attempt > 1) throw new TerminalError("the bank does not answer");
          bank.request("a", idempotencyKey);
        },
        { retry: { initial: 0 } },
      ),
    silent: "a",
    asked: "a",
    charged: "a",
  },
  "a key generated by the handler": {
    body: ({ ctx, bank }) => {
      const key = ctx.uuid();
      return ctx.run("charge", () => bank.request("a", key), { retry: { attempts: 1 } });
    },
    silent: "a",
    asked: "a",
    charged: "a",
  },
};

const QUESTIONS = {
  "after-failure: notify": async ({ pay, note }) => {
    await pay("a");
    await pay("b").catch((error) => note("notify").then(() => Promise.reject(error)));
  },
  "after-failure: payments/charge": ({ ctx, pay, payments }) =>
    pay("b").catch((error) => ctx.send(payments.charge, "refund").then(() => Promise.reject(error))),
  "after-undo: refund": async ({ pay, note }) => {
    await pay("a", { undo });
    await note("refund");
    throw new TerminalError("the check failed");
  },
  "changed-input: payments/order": async ({ ctx, pay, payments }) => {
    const reservation = await ctx.run("reserve", ({ idempotencyKey }) => idempotencyKey, { undo });
    const order = (each) =>
      pay(each).then(() =>
        ctx.send(payments.order, { account: each, reservation: each === "c" && reservation }),
      );
    await Promise.all([order("c"), order("d")]);
    await pay("b");
  },
  "cannot-keep: charge backup": async ({ ctx, pay }) => {
    await pay("a", { undo });
    const slow = ctx.run(
      "main",
      ({ signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve)),
    );
    await ctx.race([slow, ctx.sleep("1s")]);
    await pay("backup");
    await pay("b");
  },
  "old-signal: received awakeable 1": CASES["an answered request before a step that is undone"].body,
  "undo-unknown: charge a": CASES["an undo that may have taken effect, and did not"].body,
  "at-most-once: publish": ({ ctx }) =>
    ctx.run("publish", () => Promise.reject(new Error("timeout")), { atMostOnce: true }),
  "cannot-keep: charge": async ({ pay }) => {
    const results = [];
    for (const each of ["a", "b", "c"])
      results.push(...(await Promise.allSettled([pay(each, {}, "charge")])));
    giveUpOn(results);
  },
};

const sorted = (accounts) => accounts.toSorted().join("");

/** The further questions that the same response lists. */
const OTHER_QUESTIONS: Record<string, string[]> = {
  "after-failure: notify": ["reversed: earlier steps"],
  "changed-input: payments/order": ["charge c", "charge d", "payments/order"].map(
    (name) => `after-undo: ${name}`,
  ),
  "old-signal: received awakeable 1": ["after-undo: awakeable"],
};

describe("a restart from the failed step", () => {
  for (const [
    name,
    { body, from = "failed", choices, refused = "", silent = "", asked, charged },
  ] of Object.entries(CASES)) {
    // A restart that fails in the same way must pass its inherited keys on to the next restart.
    for (const inVain of [0, 2]) {
      it(`handles ${name}, after ${inVain} failed restarts`, async () => {
        const { bank, engine, start } = await open(body);
        await using _ = engine;
        for (const account of refused) bank.refused.add(account);
        for (const account of silent) bank.silent.add(account);
        const action = { action: "restart", fromCommand: from, ...choices };
        let id = await start();
        const first = [...bank.charged];
        for (let round = 0; round < inVain; round++) id = await restartKeepingLaterWork(engine, id, action);
        await assert.rejects(engine.handle(id).attach());
        // Only charges that are refunded after each failure have been repeated so far.
        const refunded = bank.charged.splice(first.length);
        assert.deepEqual(
          refunded.filter((each) => !charged.includes(each + each) || each === "fee"),
          [],
        );
        bank.clearFailures();
        bank.asked.length = 0;
        await engine.handle(await restartKeepingLaterWork(engine, id, action)).attach();
        assert.deepEqual([sorted(bank.asked), sorted(bank.charged)], [asked, charged]);
      });
    }
  }

  for (const [question, body] of Object.entries(QUESTIONS)) {
    it(`asks "${question}", and changes nothing`, async () => {
      const { bank, engine, start } = await open(body);
      await using _ = engine;
      bank.refused.add("b");
      const id = await start();
      const fromCommand = question === "cannot-keep: charge" ? "all-failed" : "failed";
      const questions = await questionsOf(restart(engine, id, { action: "restart", fromCommand }));
      assert.deepEqual(questions.toSorted(), [question, ...(OTHER_QUESTIONS[question] ?? [])].toSorted());
      assert.equal(latestRestartId(rowOf(engine, id)), undefined);
    });
  }

  it("asks about the work after a cancellation, even if a later step failed", async () => {
    const { bank, engine, start } = await open(async ({ ctx, pay, note }) => {
      await pay("a", { undo });
      await ctx.sleep("1h").catch(() => note("refund").then(() => pay("b")));
    });
    await using _ = engine;
    bank.refused.add("b");
    const id = await start();
    await request(engine, { kind: "cancel", id });
    await engine.advance("1m");
    assert.deepEqual(await questionsOf(restart(engine, id)), ["after-failure: refund"]);
  });

  it("asks whether error handling has reversed a kept step", async () => {
    const { bank, engine, start } = await open(QUESTIONS["after-failure: notify"]);
    await using _ = engine;
    bank.refused.add("b");
    const restarting = restart(engine, await start(), { ...FROM_FAILED, others: "rerun" });
    assert.deepEqual(await questionsOf(restarting), ["reversed: earlier steps"]);
  });

  it("asks before it repeats an at-most-once step from the input, or work that a purged restart may have done", async () => {
    const { bank, engine, start } = await open(({ pay }) => pay("a", { atMostOnce: true, retry: undefined }));
    await using _ = engine;
    bank.silent.add("a");
    const id = await start();
    bank.clearFailures();
    assert.deepEqual(await questionsOf(restart(engine, id, { action: "restart" })), [
      "at-most-once: charge a",
    ]);
    const again = { ...FROM_FAILED, rerun: ["charge a"] };
    await engine.handle(await restart(engine, id, again)).act("purge");
    assert.deepEqual(await questionsOf(restart(engine, id, again)), ["cannot-keep: earlier restart"]);
  });

  it("gives an undone race loser a new key", async () => {
    const { bank, engine, start } = await open(async ({ ctx, bank, pay }) => {
      const charge = ({ idempotencyKey, signal }) => {
        bank.request("a", idempotencyKey);
        return bank.refused.size > 0 && new Promise((resolve) => signal.addEventListener("abort", resolve));
      };
      await ctx.race([ctx.run("charge", charge, { undo }), ctx.sleep("1s")], { cancelLosers: true });
      await pay("b");
    });
    await using _ = engine;
    bank.refused.add("b");
    const id = await start();
    bank.clearFailures();
    await restart(engine, id);
    assert.deepEqual(bank.charged, ["a", "a", "b"]);
  });

  it("rejects a choice that names no step", async () => {
    const { bank, engine, start } = await open(QUESTIONS["after-failure: notify"]);
    await using _ = engine;
    bank.refused.add("b");
    await assert.rejects(
      restart(engine, await start(), { ...FROM_FAILED, rerun: ["charge A"], others: "keep" }),
      {
        code: "restart-point-invalid",
        message: /"charge A"/,
      },
    );
  });

  for (const kind of ["cancel", "kill"]) {
    it(`keeps the key of a step that a ${kind} interrupted, and so does a restart from the input`, async () => {
      for (const fromCommand of ["failed", 0]) {
        const gate = new Gate();
        const { bank, engine, shop } = await open(({ ctx, bank }) =>
          ctx.run("charge", ({ idempotencyKey, signal }) => {
            bank.request("a", idempotencyKey);
            return gate.pass(signal);
          }),
        );
        await using _ = engine;
        const { invocationId: id, attach } = await engine.send(shop.run, "k");
        await engine.settle();
        await request(engine, { kind, id });
        await assert.rejects(attach());
        gate.open();
        await engine.handle(await restart(engine, id, { action: "restart", fromCommand })).attach();
        assert.deepEqual([bank.asked, bank.charged], [["a", "a"], ["a"]]);
      }
    });
  }

  it("accepts a value for an awakeable of the old run, even after that run's retention period", async () => {
    let link;
    const { bank, engine, start } = await open(async ({ ctx, pay }) => {
      const { id, promise } = ctx.awakeable();
      await ctx.run("ask", () => void (link = id));
      await pay("a");
      return promise;
    });
    await using _ = engine;
    bank.refused.add("a");
    const first = await start();
    bank.clearFailures();
    const id = await restart(engine, first);
    await engine.advance("10d");
    assert.equal(await engine.resolveAwakeable(link, "yes"), true);
    assert.equal(await engine.handle(id).attach(), "yes");
    await engine.advance("3d");
    assert.equal(statusOf(engine, first), "gone");
  });

  it("does not resume a callee while its caller is waiting for the lock of its key", async () => {
    const { bank, engine, shop, start } = await open(({ ctx, payments }) => ctx.call(payments.twice, "a"));
    await using _ = engine;
    bank.refused.add("a");
    const first = await start();
    bank.clearFailures();
    await engine.send(shop.hold, "k");
    await restart(engine, first);
    assert.deepEqual(bank.charged, ["fee"]);
    const [callee] = [...engine.engine.tables.invocations.all()].find(
      ([, { target }]) => target.handler === "twice",
    );
    await assert.rejects(restart(engine, callee), { message: /its caller was restarted/ });
    await engine.advance("2h");
    assert.deepEqual(
      [bank.charged, bank.asked],
      [
        ["fee", "a"],
        ["fee", "a", "a"],
      ],
    );
  });

  it("keeps the schema's output for the input, even if it keeps no command", async () => {
    const seen = new Set();
    const Order = z.object({ id: z.string().default(() => randomUUID()) });
    const cart = object("cart", {
      pay: handler({ input: Order }, async (ctx, { id }) => {
        ctx.state.set("paying", true);
        await ctx
          .run("charge", () => Promise.reject(new Error(String(seen.add(id).size))), {
            retry: { attempts: 1 },
          })
          .finally(() => ctx.state.clear("paying"));
      }),
    });
    await using engine = await createTestEngine({ services: [cart], log: () => {} });
    const { invocationId, attach } = await engine.send(cart.pay, "k", {});
    await assert.rejects(attach());
    await assert.rejects(engine.handle(await restart(engine, invocationId)).attach(), /Error: 1$/);
  });

  it("in bulk repairs callers, their callees and their sends, each exactly once", async () => {
    const { bank, engine, start } = await open(async ({ ctx, payments }) => {
      await ctx.send(payments.twice, "a");
      await Promise.all(["b", "c"].map((each) => ctx.call(payments.twice, each)));
    });
    await using _ = engine;
    bank.silent.add("a").add("b");
    await start();
    bank.clearFailures();
    bank.asked.length = 0;
    const { done, leftOutCount } = await restartFailures(engine);
    assert.deepEqual([done, leftOutCount, sorted(bank.asked), bank.charged.length], [2, 1, "ab", 6]);
    assert.equal((await restartFailures(engine)).done, 0);
  });
});
