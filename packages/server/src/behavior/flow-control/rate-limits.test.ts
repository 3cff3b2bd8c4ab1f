/** Tests rate limits, weights, pauses and call options, as applications use them. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { object, service } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { waitReason } from "../../runtime/engine/wait-reasons.ts";

/** Opens an engine with a `mail` service whose handlers record when they start and then run `work`. */
async function harness(rules, work = async () => {}) {
  const begun = [];
  const times = [];
  const note = async (ctx, name) => {
    await ctx.run("begin", () => {
      begun.push(name);
      times.push(engine.clock.now() - start);
    });
    return await work(ctx, name);
  };
  const mail = service("mail", { send: note, list: note });
  const other = service("other", { go: note });
  const cart = object("cart", { add: note });
  const engine = await createTestEngine({ services: [mail, other, cart], log: () => {} });
  const start = engine.clock.now();
  await engine.setLimitRules(rules);
  const send = async (name, options = {}, to = mail.send) =>
    (await engine.send(to, name, options)).invocationId;
  const why = (id) => {
    const context = {
      tables: engine.engine.tables,
      now: engine.clock.now(),
      unreachable: new Set(),
      awaited: new Map(),
    };
    return waitReason(context, rowOf(engine, id))?.text;
  };
  return { engine, mail, other, cart, begun, times, send, why, [Symbol.asyncDispose]: () => engine.close() };
}

describe("a rate limit", () => {
  it("allows its burst, spaces out the remaining calls, and reports when each will start", async () => {
    await using r = await harness({ "handler:mail/*": { rate: "1/2s", burst: 2 } });
    const ids = [];
    for (const name of "abcde") ids.push(await r.send(name, {}, name === "b" ? r.mail.list : r.mail.send));
    assert.equal(r.why(ids[4]), 'third in the queue of rule "mail/*" (1/2s), starts in about 6s');
    await r.engine.advance("10s");
    assert.deepEqual(r.times, [0, 0, 2_000, 4_000, 6_000]);
  });

  it("applies to each scope separately, and survives a crash", async () => {
    await using r = await harness({ "*": { rate: "1/s" } });
    for (const scope of "aabb") await r.send(scope, { scope });
    await r.engine.settle();
    await using again = await r.engine.restart();
    await again.advance("2s");
    assert.deepEqual(r.times, [0, 0, 1_000, 1_000]);
  });

  it("counts resumptions and retries, including those of a step's own retry policy", async () => {
    const tries = [];
    await using r = await harness({ "handler:mail/*": { rate: "1/m" } }, async (ctx) => {
      const flaky = () => {
        if (tries.push(r.engine.clock.now()) < 3) throw new Error("later");
      };
      await ctx.run("flaky", flaky, { retry: { initial: "100ms" } });
    });
    const sent = await r.engine.send(r.mail.send, "a");
    await r.engine.advance("3m");
    await sent.attach();
    assert.deepEqual(
      tries.map((at) => at - tries[0]),
      [0, 60_000, 120_000],
    );
  });

  it("does not shorten a step's backoff while other steps are running", async () => {
    const tries = [];
    await using r = await harness({ "handler:mail/*": { rate: "100/1s" } }, async (ctx) => {
      const flaky = () => {
        if (tries.push(r.engine.clock.now()) < 2) throw new Error("later");
      };
      const beside = ctx.run("flaky", flaky, { retry: { initial: "4s" } });
      for (const name of "abc") await ctx.run(name, () => {});
      await beside;
    });
    await r.send("a");
    await r.engine.advance("1m");
    assert.ok(tries[1] - tries[0] >= 2_000, tries.join());
  });

  it("applies to a step that was already retrying when the limit was set", async () => {
    const tries = [];
    await using r = await harness({}, (ctx) => {
      const failing = () => {
        tries.push(r.engine.clock.now());
        throw new Error("later");
      };
      return ctx.run("failing", failing, { retry: { initial: "1s", max: "1s" } });
    });
    await r.send("a");
    await r.engine.settle();
    await r.engine.setLimitRules({ "handler:mail/*": { rate: "1/m" } });
    await r.engine.advance("50s");
    // The first execution, the retry that is reported to the server, and the one start that the rate allows.
    assert.equal(tries.length, 3);
  });
});

describe("a handler rule", () => {
  it("schedules scopes by weighted round-robin, regardless of arrival order", async () => {
    await using r = await harness({ "handler:mail/*": { rate: "1/s" }, b: { weight: 2 } });
    const ids = [];
    for (const scope of "aaaabbbbc") ids.push(await r.send(scope, { scope }));
    assert.match(r.why(ids[8]), /^fourth in the queue/);
    await r.engine.advance("10s");
    assert.equal(r.begun.join(""), "aabbcabba");
  });

  it("applies in addition to the rule of its service", async () => {
    await using r = await harness({
      "handler:mail/*": { rate: "1/s" },
      "handler:mail/list": { rate: "1/3s" },
    });
    for (const name of "llsss") await r.send(name, {}, name === "l" ? r.mail.list : r.mail.send);
    await r.engine.advance("10s");
    assert.deepEqual([r.begun.join(""), r.times], ["lsssl", [0, 1_000, 2_000, 3_000, 4_000]]);
  });

  it("is reported as a warning if it matches no handler, and so is a pause", async (t) => {
    const warnings = [];
    t.mock.method(console, "warn", (message) => warnings.push(message));
    const services = [service("mail", { send: async () => {} })];
    await using engine = await createTestEngine({ services });
    await engine.setLimitRules({
      "handler:mail/send": 1,
      "handler:mail/sned": 1,
      "handler:gone/*": null,
      acme: 1,
    });
    await engine.pauseCalls("handler:mial", { because: "test" });
    assert.equal(warnings.length, 2);
    assert.match(warnings[0], /mail\/sned matches no registered handler/);
    assert.match(warnings[1], /no deployment serves "mial"/);
  });

  it("counts invocations that were already running when it was set", async () => {
    const gate = new Gate();
    await using r = await harness({}, (ctx) => ctx.run("wait", () => gate.pass()));
    for (const name of "ab") await r.send(name);
    await r.engine.setLimitRules({ "handler:mail/*": 2 });
    assert.equal(r.why(await r.send("c")), 'first in the queue of rule "mail/*" (2 at a time)');
    gate.open();
  });

  it("does not starve a scope that is busy with other work whenever its turn comes", async () => {
    const rules = { "handler:mail/*": { rate: "1/s" }, busy: 1 };
    await using r = await harness(rules, (ctx, name) => (name === "other" ? ctx.sleep("730ms") : undefined));
    for (let n = 0; n < 20; n++) await r.send("crowd", { scope: "crowd" });
    await r.send("other", { scope: "busy" }, r.other.go);
    await r.send("mine", { scope: "busy" });
    for (let n = 0; n < 20; n++) await r.send("other", { scope: "busy" }, r.other.go);
    await r.engine.advance("4s");
    assert.ok(r.begun.includes("mine"), r.begun.join());
  });
});

describe("call options", () => {
  it("a priority call overtakes others, but not calls older than its priority offset", async () => {
    await using r = await harness({ "handler:mail/*": 0 });
    await r.send("old");
    await r.engine.advance("3m");
    for (const [name, priority] of [
      ["low", -1],
      ["plain", 0],
      ["high", 2],
    ])
      await r.send(name, { priority });
    await r.engine.setLimitRules({ "handler:mail/*": 1 });
    await r.engine.settle();
    assert.deepEqual(r.begun, ["old", "high", "plain", "low"]);
  });

  it("expireAfter fails calls that have not started, and a value of 0 drops calls that exceed a rate", async () => {
    await using r = await harness({ "handler:mail/*": { rate: "1/m", expireAfter: "90s" } });
    const sent = [];
    for (const name of "abc") sent.push(await r.engine.send(r.mail.send, name));
    await assert.rejects(r.engine.call(r.mail.send, "d", { expireAfter: 0 }), {
      code: "queue-expired",
      status: 429,
    });
    await r.engine.advance("5m");
    await assert.rejects(sent[2].attach(), /could not start within 1m 30s/);
    assert.deepEqual(r.begun, ["a", "b"]);
  });

  it("debounce runs the newest call of each group, no later than debounceMax", async () => {
    await using r = await harness({});
    const options = { debounce: "5s", debounceMax: "10s" };
    const first = await r.engine.send(r.mail.send, "0", options);
    await r.send("apart", { ...options, group: "x" });
    for (const name of "1234") {
      await r.engine.advance("3s");
      await r.send(name, options);
    }
    await r.engine.advance("1m");
    await assert.rejects(first.attach(), { code: "superseded" });
    assert.deepEqual(
      [r.begun, r.times],
      [
        ["apart", "3", "4"],
        [5_000, 10_000, 17_000],
      ],
    );
  });

  it("singleton drops a second call, or starts the newest once the first has cleaned up", async () => {
    await using r = await harness({}, async (ctx, name) => {
      try {
        await ctx.sleep("1h");
      } finally {
        if (name === "a") await ctx.sleep("2s");
      }
    });
    await r.send("a", { singleton: "drop" });
    await r.engine.settle();
    await assert.rejects(r.engine.call(r.mail.send, "b", { singleton: "drop" }), { code: "dropped" });
    await r.send("c", { singleton: "replace" });
    assert.match(
      r.why(await r.send("d", { singleton: "replace" })),
      /^waiting for the completion of inv_\w+, which it replaces$/,
    );
    await r.engine.advance("1m");
    assert.deepEqual(
      [r.begun, r.times],
      [
        ["a", "d"],
        [0, 2_000],
      ],
    );
  });

  it("also apply to calls from handlers, and can change between releases", async () => {
    const saved = [];
    const docs = service("docs", { save: async (_, text) => void saved.push(text) });
    const editorWith = (debounce) =>
      service("editor", {
        type: async (ctx) => {
          for (const text of ["a", "ab"]) await ctx.send(docs.save, text, { debounce });
          await ctx.sleep("1h");
        },
      });
    const editor = editorWith("1s");
    await using engine = await createTestEngine({ services: [docs, editor] });
    const { invocationId } = await engine.send(editor.type);
    await engine.advance("2s");
    await using changed = await engine.restart([docs, editorWith("9s")]);
    await changed.advance("1h");
    assert.deepEqual([saved, rowOf(changed, invocationId).result.kind], [["ab"], "value"]);
    await assert.rejects(changed.send(docs.save, "", { priority: 11 }), { code: "queue-options-invalid" });
  });
});

describe("a pause", () => {
  it("holds calls that were already queued or retrying, and allows no second burst afterward", async () => {
    let tries = 0;
    await using r = await harness({ "handler:mail/*": { rate: "1/s", burst: 3 }, s: 1 }, async (_, name) => {
      if (name === "a" && ++tries === 1) throw new Error("once");
    });
    const ids = [];
    for (const name of "abcdef") ids.push(await r.send(name, { scope: "s" }));
    await r.engine.settle();
    await r.engine.pauseCalls("handler:mail", { because: "gateway is down" });
    await r.engine.setLimitRules({ s: null, "handler:mail/*": { rate: "1/s", burst: 2 } });
    await r.engine.advance("1h");
    assert.deepEqual([r.begun, tries], [["a"], 1]);
    assert.equal(r.why(ids[0]), 'first in the queue of rule "mail/*", which is paused: gateway is down');
    await r.engine.resumeCalls("handler:mail");
    await r.engine.settle();
    assert.deepEqual([r.begun, tries], [["a", "b"], 2]);
  });

  it("lets a running handler finish its step, but not start another", async () => {
    const [gate, steps] = [new Gate(), []];
    await using r = await harness({}, async (ctx) => {
      for (const name of ["one", "two"])
        await ctx.run(name, () => gate.pass().then(() => void steps.push(name)));
    });
    const id = await r.send("a");
    await r.engine.settle();
    await r.engine.pauseCalls("handler:mail/send", { because: "test" });
    gate.open();
    await r.engine.advance("1m");
    assert.deepEqual([steps, statusOf(r.engine, id)], [["one"], "ready"]);
    await r.engine.resumeCalls("handler:mail/send");
    await r.engine.settle();
    assert.deepEqual(steps, ["one", "two"]);
  });

  it("of all scopes also holds scopes with their own rule, unlike a limit of 0", async () => {
    await using r = await harness({ "*": 0, big: 5, free: { unlimited: true } });
    for (const scope of ["big", "small"]) await r.send(scope, { scope });
    await r.engine.settle();
    await r.engine.pauseCalls("*", { because: "maintenance" });
    for (const scope of ["big", "free"]) await r.send(scope, { scope });
    await r.engine.advance("1m");
    assert.deepEqual(r.begun, ["big"]);
    await r.engine.resumeCalls("*");
    await r.engine.settle();
    assert.deepEqual(r.begun, ["big", "big", "free"]);
  });

  it("of a key or a scope affects nothing else, and can reject new calls", async () => {
    await using r = await harness({});
    await r.engine.pauseCalls("handler:cart/a/d a/*", { because: "fraud" });
    const accepted = { scope: "acme", idempotencyKey: "once", delay: "1h" };
    const id = await r.send("x", accepted);
    await r.engine.pauseCalls("acme", { because: "unpaid", refuse: true });
    assert.equal(await r.send("x", accepted), id);
    for (const key of ["a/d a", "bob"]) await r.engine.send(r.cart.add, key, key);
    await assert.rejects(r.send("x", { scope: "acme" }), {
      code: "paused",
      message: "The scope acme is paused: unpaid",
    });
    await r.engine.settle();
    assert.deepEqual(r.begun, ["bob"]);
    await r.engine.resumeCalls("handler:cart/a/d a/*");
    await r.engine.settle();
    assert.deepEqual(r.begun, ["bob", "a/d a"]);
    await assert.rejects(r.engine.resumeCalls("handler:cart"), /No pause is set directly/);
  });
});
