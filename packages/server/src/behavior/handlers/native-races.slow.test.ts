/** Tests the losers of `Promise.race` and `Promise.any`, and the warning about abandoned work in production. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { describe, it } from "node:test";

import { service as olderService } from "@holdfast/sdk";
import { event, service, TerminalError, transaction } from "@holdfast/sdk/v1";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";

const ignore = () => {};
const posted = event("posted");
const post = service("post", {
  signal: async (ctx, { id, text }) => ctx.sendSignal(id, text[0], text),
  event: async (ctx, { text }) => ctx.emit(posted, text, { key: text[0] }),
  slow: async (ctx) => ctx.sleep("1h"),
});

/**
 * Sends one message per minute, without development warnings. The first letter of a message is its name or key.
 * `upgrade` is the code that continues the invocation after the last message.
 */
async function play(body, texts, { kind = "signal", define = service, upgrade, handler, ...options } = {}) {
  const logged = [];
  let result;
  const recording = (code) => ({ run: async (ctx) => (result = await code(ctx)) });
  const player = define("player", handler ?? {}, recording(body));
  let engine = await createTestEngine({
    services: [player, post],
    warnings: false,
    log: ({ level, message }) => level === "warn" && logged.push(message),
    ...options,
  });
  try {
    const { invocationId: id } = await engine.send(player.run);
    for (const text of texts) {
      await engine.advance("1m");
      await engine.call(post[kind], { id, text });
    }
    if (upgrade) engine = await engine.restart([service("player", recording(upgrade)), post]);
    await engine.advance("12h");
    const { status } = engine.describe(id);
    return { result: status === "completed" ? result : status, logged };
  } finally {
    await engine.close();
  }
}

/** Loses a race, works while the messages arrive, and then returns what a new wait receives. */
const loseThenWait = (lose, wait) => async (ctx) => {
  await lose(ctx);
  await ctx.sleep("1h");
  return (await wait(ctx, "a", { timeout: "1h" })).value ?? "nothing";
};

for (const replay of [{}, { replay: "always" }])
  for (const kind of ["signal", "event"])
    describe(`${kind}s with ${JSON.stringify(replay)}`, () => {
      const options = { ...replay, kind };
      const wait = (ctx, name, more) =>
        kind === "signal" ? ctx.signal(name, more) : ctx.waitFor(posted, name, more);
      const forms = { plain: wait, timed: (ctx, name) => wait(ctx, name, { timeout: "1d" }) };
      const textOf = (received) => received?.value ?? received;
      const expect = async (run, texts, expected) =>
        assert.deepEqual(await play(run, texts, options), { result: expected, logged: [] });

      for (const [form, next] of Object.entries(forms)) {
        for (const [rival, lose] of Object.entries({
          "a sleep": (ctx) => Promise.race([next(ctx, "a"), ctx.sleep("1s")]),
          "a step in Promise.any": (ctx) => Promise.any([next(ctx, "a"), ctx.run("quick", ignore)]),
          "a value in a set": (ctx) => Promise.race(new Set([Promise.resolve(), next(ctx, "a")])),
          "an async function": (ctx) => Promise.race([next(ctx, "a"), (async () => ctx.sleep("1s"))()]),
          "a failure": (ctx) =>
            Promise.race([
              next(ctx, "a"),
              ctx.run("fail", () => Promise.reject(new TerminalError("no"))),
            ]).catch(ignore),
          "a sleep twice, and then in ctx.race": async (ctx) => {
            const loser = next(ctx, "a");
            for (const races of [Promise, Promise, ctx]) await races.race([loser, ctx.sleep("1s")]);
          },
          "a sleep after it has received its message": async (ctx) => {
            const [loser, timer] = [next(ctx, "a"), ctx.sleep("1s")];
            await ctx.sleep("5m");
            await Promise.race([Promise.resolve(), loser, timer]);
          },
        }))
          it(`a ${form} wait that loses to ${rival} consumes nothing`, () =>
            expect(loseThenWait(lose, wait), ["a1", "a2"], "a1"));

        it(`a loop of ${form} waits receives every message once`, async () => {
          const texts = ["a1", "b1", "a2", "b2", "b3"];
          const { result } = await play(
            async (ctx) => {
              const received = [];
              while (received.length < texts.length) {
                received.push(textOf(await Promise.race([next(ctx, "b"), next(ctx, "a")])));
                await ctx.sleep("1h");
              }
              return received.toSorted((a, b) => a.localeCompare(b));
            },
            texts,
            options,
          );
          assert.deepEqual(result, texts.toSorted());
        });

        it(`a ${form} loser that is awaited again receives its message`, () =>
          expect(
            async (ctx) => {
              const loser = next(ctx, "a");
              await Promise.race([loser, ctx.sleep("1s")]);
              await ctx.sleep("1h");
              return [textOf(await loser), await wait(ctx, "a")];
            },
            ["a1", "a2"],
            ["a1", "a2"],
          ));

        it(`a ${form} loser whose message has arrived wins against a finished step`, () =>
          expect(
            async (ctx) => {
              const stop = next(ctx, "a");
              await Promise.race([stop, ctx.sleep("1s")]);
              const finished = ctx.run("work", () => "work");
              await ctx.sleep("1h");
              return textOf(await Promise.race([stop, finished]));
            },
            ["a1"],
            "a1",
          ));

        it(`a ${form} loser with a listener, or in an undecided race, receives its message`, () =>
          expect(
            async (ctx) => {
              const [listened, raced] = [next(ctx, "a"), next(ctx, "b")];
              const heard = [];
              void listened.then((message) => heard.push(textOf(message)));
              void Promise.race([raced, new Promise(ignore)]).then((message) => heard.push(textOf(message)));
              await Promise.race([listened, raced, ctx.sleep("1s")]);
              await ctx.sleep("1h");
              return heard;
            },
            ["a1", "b1"],
            ["a1", "b1"],
          ));
      }

      it("two waits for one name keep their order if the first has lost", () =>
        expect(
          async (ctx) => {
            const [first, second] = [wait(ctx, "a"), wait(ctx, "a")];
            await Promise.race([first, ctx.sleep("1s")]);
            await ctx.sleep("1h");
            return [await first, await second];
          },
          ["a1", "a2"],
          ["a1", "a2"],
        ));

      it("a new wait takes nothing from a loser before it is awaited", () =>
        expect(
          async (ctx) => {
            const first = wait(ctx, "a");
            await Promise.race([first, ctx.sleep("1s")]);
            await ctx.sleep("90s");
            const second = wait(ctx, "a");
            await ctx.run("ask", ignore);
            return [await first, await second];
          },
          ["a1", "a2"],
          ["a1", "a2"],
        ));

      it("a loser never also delivers the message that a later wait has taken", () =>
        expect(
          async (ctx) => {
            const loser = wait(ctx, "a");
            await Promise.race([loser, ctx.sleep("1s")]);
            await ctx.sleep("1h");
            const read = async () => await loser;
            const errorName = ({ name }) => name;
            return [await wait(ctx, "a"), await read().catch(errorName), await read().catch(errorName)];
          },
          ["a1"],
          ["a1", "UsageError", "UsageError"],
        ));

      it("code that no longer returns a loser's message cannot continue with another one", async () => {
        const book = (wrap) => async (ctx) => {
          await Promise.race([wrap(wait(ctx, "a")), ctx.sleep("1s")]);
          await ctx.sleep("90s");
          const payment = await wait(ctx, "a");
          await ctx.run("book", () => payment);
          await ctx.sleep("5h");
          return payment;
        };
        const upgrade = book((loser) => loser.then(String));
        const direct = book((loser) => loser);
        const texts = ["a1", "a2", "a3"];
        assert.equal((await play(direct, texts, { ...options, upgrade: direct })).result, "a1");
        assert.equal((await play(direct, texts, { ...options, upgrade })).result, "paused");
      });

      it("a pool of waits for one name receives every message", async () => {
        const texts = ["a1", "a2", "a3", "a4"];
        const run = async (ctx) => {
          const [pool, received] = [[wait(ctx, "a"), wait(ctx, "a")], []];
          await ctx.sleep("1h");
          while (received.length < texts.length) {
            received.push(await Promise.race(pool));
            pool.splice(0, 2, pool[1], wait(ctx, "a"));
            await ctx.run("work", ignore);
          }
          pool[1].catch(ignore);
          return received;
        };
        assert.deepEqual((await play(run, texts, options)).result, texts);
      });

      it("a timed loser whose message has arrived wins against a value", () =>
        expect(
          async (ctx) => {
            const stop = wait(ctx, "a", { timeout: "1d" });
            await Promise.race([stop, ctx.sleep("1s")]);
            await ctx.sleep("1h");
            return (await Promise.race([stop, Promise.resolve({})])).value;
          },
          ["a1"],
          "a1",
        ));

      it("a cleanup receives the message that a loser had before the cancellation", async () => {
        let refunded;
        const run = async (ctx) => {
          const paid = wait(ctx, "a");
          await Promise.race([paid, ctx.sleep("1s")]);
          await ctx.sleep("1h");
          ctx.cancel(ctx.invocationId);
          await ctx.sleep("1h").finally(() => ctx.cleanup(async () => (refunded = await paid)));
        };
        await play(run, ["a1"], options);
        assert.equal(refunded, "a1");
      });

      it("a loser whose timeout came first leaves the message for the next wait", () =>
        expect(
          async (ctx) => {
            const loser = wait(ctx, "a", { timeout: "30s" });
            await Promise.race([loser, ctx.sleep("1s")]);
            await ctx.sleep("1h");
            return [(await loser).reason, await wait(ctx, "a")];
          },
          ["a1"],
          ["timeout", "a1"],
        ));

      for (const [wrapper, wrap] of Object.entries({
        "an async function": async (loser) => await loser,
        "a Promise.all": (loser) => Promise.all([loser, Promise.resolve()]),
        "a fulfillment callback": (loser) => loser.then(String),
        "a rejection callback": (loser) => (loser.catch(ignore), loser),
      }))
        it(`a loser with ${wrapper} consumes its message, with a warning`, async () => {
          const lose = (ctx) => Promise.race([wrap(wait(ctx, "a")), ctx.sleep("1s")]);
          const { result, logged } = await play(loseThenWait(lose, wait), ["a1"], options);
          assert.equal(result, "nothing");
          assert.match(logged.join(), /lost a Promise\.race or Promise\.any, but still consumed a message/);
          assert.deepEqual((await play(loseThenWait(lose, wait), [], options)).logged, []);
        });

      it("a function that waits after a step, and loses to another function, causes the warning", async () => {
        const ask = async (ctx) => (await ctx.run("ask", ignore), await wait(ctx, "a"));
        const lose = (ctx) => Promise.race([ask(ctx), (async () => await ctx.sleep("1s"))()]);
        const { result, logged } = await play(loseThenWait(lose, wait), ["a1"], options);
        assert.equal(result, "nothing");
        assert.match(logged.join(), /still consumed a message/);
      });

      it("a listener causes no warning if no function has lost the race", () =>
        expect(
          async (ctx) => {
            const heard = (async () => [await wait(ctx, "a"), await wait(ctx, "a")])();
            await Promise.race([(async () => await ctx.run("quick", ignore))(), ctx.sleep("1h")]);
            return await heard;
          },
          ["a1", "a2"],
          ["a1", "a2"],
        ));

      it("an invocation that began without the rule keeps its behavior, with a warning", async () => {
        const lose = (ctx) => Promise.race([wait(ctx, "a"), ctx.sleep("1s")]);
        const run = loseThenWait(lose, wait);
        for (const upgrade of [undefined, run]) {
          const { result, logged } = await play(run, ["a1", "a2"], {
            ...options,
            define: olderService,
            upgrade,
          });
          assert.equal(result, "a2");
          assert.match(logged.join(), /still consumed a message/);
        }
      });
    });

describe("other code", () => {
  /** Returns the outcomes, and the order in which they arrive relative to a chain of microtasks. */
  async function observe() {
    const seen = [];
    class Subclass extends Promise {}
    function* failing() {
      yield 1;
      throw new Error("iterator");
    }
    /* oxlint-disable typescript/await-thenable -- the native functions accept any value */
    const calls = [
      () => Promise.race([new Promise(ignore), Promise.resolve(1), 2]),
      () => Promise.any(new Set([Promise.reject(new Error("first")), 2])),
      () => Promise.any([]),
      () => Promise.race("ab"),
      () => Promise.race(undefined),
      () => Promise.race(failing()),
      () => Subclass.race([1]),
    ];
    /* oxlint-enable typescript/await-thenable */
    for (const call of calls) {
      let ticks = 0;
      const result = call();
      void (async () => {
        while (++ticks < 10) await Promise.resolve();
      })();
      const outcome = await result.catch(({ name, message }) => name + message);
      seen.push([result.constructor.name, outcome, ticks]);
    }
    return seen;
  }

  it("gets the native results, inside and outside a handler", async () => {
    const { result } = await play(observe, []);
    assert.deepEqual(result, await observe());
    assert.deepEqual([Promise.race.name, Promise.any.length], ["race", 1]);
    assert.equal(Object.getOwnPropertyDescriptor(Promise, "race").enumerable, false);
  });
});

describe("abandoned work in production", () => {
  const never = () => new Promise(ignore);
  const work = async (ctx) => {
    await ctx.run("charge", never);
    await ctx.run("ship", ignore);
  };

  for (const [name, run] of Object.entries({
    "a step": async (ctx) => [1, 2].forEach(() => void work(ctx)),
    "a call": async (ctx) => void (async () => await ctx.call(post.slow))(),
    "a transaction": async (ctx) =>
      void (async () => await transaction(ctx, new DatabaseSync(":memory:"), "charge", ignore))(),
    "a step in an undecided race": async (ctx) =>
      void Promise.race([ctx.run("charge", never), ctx.sleep("1h")]),
    "a step before a race of operations": async (ctx) => {
      void work(ctx);
      await Promise.race([ctx.signal("a"), ctx.run("quick", ignore)]);
    },
    "a step after a race of functions": async (ctx) => {
      await Promise.race([(async () => await ctx.run("quick", ignore))(), never()]);
      void work(ctx);
    },
  }))
    for (const define of [service, olderService])
      it(`${name} causes one warning, and no pause`, async () => {
        const { result, logged } = await play(run, [], { define });
        assert.equal(result, undefined);
        assert.equal(logged.length, 1);
        assert.match(logged[0], /was still running when the handler returned.*forEach/);
        assert.deepEqual((await play(run, [], { define, handler: { warnings: false } })).logged, []);
      });

  for (const [name, run] of Object.entries({
    "a losing step": (ctx) => Promise.race([ctx.run("slow", never), ctx.run("quick", ignore)]),
    "a losing function": (ctx) => Promise.any([work(ctx), ctx.run("quick", ignore)]),
    "a loser of ctx.race": (ctx) => ctx.race([ctx.call(post.slow), ctx.run("quick", ignore)]),
    "a listener": async (ctx) => void ctx.signal("a").then(ignore),
  }))
    it(`${name} causes no warning`, async () =>
      assert.deepEqual(await play(run, []), { result: undefined, logged: [] }));
});
