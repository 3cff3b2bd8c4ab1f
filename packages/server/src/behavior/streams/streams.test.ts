/** Tests which items the readers of a stream receive and keep. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { StreamItems } from "@holdfast/protocol";
import { handler, service, TerminalError, type Context } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { request, rowOf, start } from "../../hosts/embedded/testing/semantics-harness.ts";
import {
  drain,
  leftovers,
  openFeed,
  readNow,
  formatEvents,
} from "../../hosts/embedded/testing/stream-harness.ts";

const OUT = { name: "out" };
const quiet = () => {};

/** Starts `body` with a reader that was there first. */
async function watched(body: (ctx: Context) => unknown, options: { replay?: "always" } = {}) {
  const flow = service("flow", { go: handler({}, async (ctx: Context) => body(ctx)) });
  const engine = await createTestEngine({ services: [flow], log: quiet, ...options });
  const feed = await openFeed(engine, OUT);
  const handle = await engine.send(flow.go);
  await engine.settle();
  return { engine, feed, handle, id: handle.invocationId, [Symbol.asyncDispose]: () => engine.close() };
}

describe("writes from a handler", () => {
  it("records each write once, however often the handler is replayed", async () => {
    await using run = await watched(
      async (ctx) => {
        for (const count of [1, 2, 3]) {
          ctx.stream("out").write({ count, at: new Date(count) });
          await ctx.sleep("1h");
        }
      },
      { replay: "always" },
    );
    await run.engine.advance("3h");
    assert.deepEqual(formatEvents(drain(run.feed)), [
      ...[1, 2, 3].map((count) => ({ count, at: new Date(count) })),
      "<succeeded>",
    ]);
  });

  it("keeps the streams of different scopes apart", async () => {
    const flow = service("flow", { go: async (ctx) => ctx.stream("out").write(ctx.scope) });
    await using engine = await createTestEngine({ services: [flow] });
    for (const scope of ["a", "b"]) await engine.call(flow.go, undefined, { scope });
    assert.deepEqual(await readNow(engine, { ...OUT, scope: "b" }), ["b", "<succeeded>"]);
    assert.deepEqual(await readNow(engine, OUT), []);
  });

  it("names step.stream if ctx.stream is used inside a step", async () => {
    await using run = await watched((ctx) => ctx.run("write", () => ctx.stream("out").write(1)));
    assert.match(rowOf(run.engine, run.id).lastFailure?.message ?? "", /step\.stream/);
  });

  it("pauses an invocation that writes to too many streams", async () => {
    await using run = await watched((ctx) => {
      for (let count = 0; count <= 100; count++) ctx.stream(`s${count}`).write(count);
    });
    assert.deepEqual(
      [rowOf(run.engine, run.id).status, rowOf(run.engine, run.id).lastFailure?.code],
      ["paused", "limit-exceeded"],
    );
  });
});

describe("writes from a step", () => {
  for (const retry of [{ initial: "1s" } as const, undefined]) {
    it(`withdraws the items of a failed execution, ${retry ? "with" : "without"} a retry policy`, async () => {
      let executions = 0;
      await using run = await watched((ctx) =>
        ctx.run(
          "write",
          ({ stream }) => {
            stream("out").write(`execution ${++executions}`);
            if (executions === 1) throw new Error("broken");
            stream("out").write("done");
          },
          retry === undefined ? {} : { retry },
        ),
      );
      const second = ["execution 2", "done", "<recorded>", "<succeeded>"];
      // This reader had the item before it was withdrawn.
      const [page] = run.engine.engine.tables.sequences.streams.get("streams//out")?.pages ?? [];
      const after = `${page?.firstAt.toString(36)}-1`;
      await run.engine.advance("1m");
      assert.deepEqual(await readNow(run.engine, { ...OUT, after }), ["<withdrawn>", ...second]);
      assert.deepEqual(await readNow(run.engine, OUT), second);
    });
  }

  it("withdraws the items of a step that fails terminally", async () => {
    await using run = await watched((ctx) =>
      ctx.run("write", (step) => {
        step.stream("out").write(1);
        throw new TerminalError("no");
      }),
    );
    assert.deepEqual(await readNow(run.engine, OUT), ["<failed>"]);
  });

  it("withdraws the items of an execution that a crash interrupts", async () => {
    const gate = new Gate();
    const run = await watched((ctx) =>
      ctx.run("write", async (step) => {
        step.stream("out").write(gate.arrivals);
        if (gate.arrivals === 0) await gate.pass();
      }),
    );
    assert.deepEqual(formatEvents(drain(run.feed)), [0]);
    await using engine = await run.engine.restart();
    await engine.advance("1m");
    assert.deepEqual(await readNow(engine, { ...OUT, after: run.feed.position }), [
      "<withdrawn>",
      1,
      "<recorded>",
      "<succeeded>",
    ]);
  });

  for (const [action, closing] of [
    ["cancel", "<stopped>"],
    ["kill", "<withdrawn>"],
  ] as const) {
    it(`closes the execution with ${closing} after a ${action}`, async () => {
      await using run = await watched((ctx) =>
        ctx.run("write", async (step) => {
          step.stream("out").write(1);
          await new Gate().pass(step.signal).catch(quiet);
          step.stream("out").write("too late");
        }),
      );
      assert.deepEqual(formatEvents(drain(run.feed)), [1]);
      await request(run.engine, { kind: action, id: run.id });
      await run.engine.settle();
      assert.deepEqual(formatEvents(drain(run.feed)), [closing, "<cancelled>"]);
    });
  }

  for (const [size, executions] of [
    [10, 1],
    [900_000, 2],
  ] as const) {
    it(`has the whole output of a step that outlives its attempt, with items of ${size} bytes`, async () => {
      const gate = new Gate();
      let failures = 0;
      await using run = await watched((ctx) =>
        Promise.all([
          ctx.run("write", async (step) => {
            for (let count = 0; count < 5; count++) step.stream("out").write(String(count).repeat(size));
            await gate.pass(step.signal);
            step.stream("out").write("last");
          }),
          ctx.run("fail once", () => assert.ok(failures++ > 0)),
        ]),
      );
      await run.engine.advance("1m");
      assert.equal(rowOf(run.engine, run.id).attempt, 2);
      gate.open();
      await run.handle.attach();
      const read = (await readNow(run.engine, OUT)).map((each) => String(each).slice(0, 4));
      assert.deepEqual(read, ["0000", "1111", "2222", "3333", "4444", "last", "<rec", "<suc"]);
      assert.equal(gate.arrivals, executions);
    });
  }

  it("withdraws the items of a step that is still running when the handler returns", async () => {
    await using run = await watched((ctx) =>
      Promise.race([
        ctx.run("slow", (step) => (step.stream("out").write(1), new Gate().pass())),
        ctx.run("fast", quiet),
      ]),
    );
    assert.deepEqual(await readNow(run.engine, OUT), ["<succeeded>"]);
  });
});

describe("readers", () => {
  it("resume after any event, across pages and a checkpoint", async () => {
    await using run = await start((ctx) =>
      ctx.run("write", (step) => {
        for (let count = 0; count < 600; count++) step.stream("out").write(count);
      }),
    );
    await run.engine.engine.checkpoint();
    const events = drain(await openFeed(run.engine, OUT));
    assert.equal(events.length, 602);
    for (const index of [0, 254, 255, 256, 599, 601])
      assert.deepEqual(
        await readNow(run.engine, { ...OUT, after: events[index]?.id }),
        formatEvents(events.slice(index + 1)),
      );
    await assert.rejects(openFeed(run.engine, { ...OUT, after: "7" }), { code: "request-invalid" });
  });

  it("can follow one invocation, even one that writes nothing", async () => {
    const flow = service("flow", {
      go: async (ctx, item: string) => {
        await ctx.sleep("1m");
        if (item !== "") ctx.stream("out").write(item);
      },
    });
    await using engine = await createTestEngine({ services: [flow] });
    const ids = [];
    for (const item of ["a", "b", ""]) ids.push((await engine.send(flow.go, item)).invocationId);
    const feeds = await Promise.all(ids.map((invocationId) => openFeed(engine, { ...OUT, invocationId })));
    await engine.advance("1m");
    const expected = [["a", "<succeeded>"], ["b", "<succeeded>"], ["<succeeded>"]];
    assert.deepEqual(
      feeds.map((feed) => formatEvents(drain(feed))),
      expected,
    );
    assert.ok(feeds.every(({ isOver }) => isOver));
    assert.deepEqual(
      await Promise.all(ids.map((invocationId) => readNow(engine, { ...OUT, invocationId }))),
      expected,
    );
    assert.deepEqual(await readNow(engine, { ...OUT, invocationId: ids[0], after: feeds[0]?.position }), []);
  });
});

describe("retention", () => {
  it("removes the oldest items of a large stream, and tells the readers", async () => {
    await using run = await watched(async (ctx) => {
      ctx.stream("out", { bytesMax: 100_000 }).write("first");
      await ctx.sleep("1s");
      for (let count = 0; count < 300; count++) ctx.stream("out").write("x".repeat(20_000));
    });
    assert.deepEqual(formatEvents(drain(run.feed)), ["first"]);
    await run.engine.advance("2s");
    assert.throws(() => drain(run.feed), { code: "stream-trimmed" });
    await assert.rejects(openFeed(run.engine, { ...OUT, after: run.feed.position }), {
      code: "stream-trimmed",
    });
    const late = await readNow(run.engine, OUT);
    assert.deepEqual([late[0], late.length], ["<trimmed>", 6]);
    const items = new StreamItems();
    for await (const event of run.engine.stream("out", { invocationId: run.id })) items.apply(event);
    assert.deepEqual([items.isTrimmed, items.values.length], [true, 4]);
  });

  it("removes an idle stream, and does not confuse it with a later one of the same name", async () => {
    const flow = service("flow", {
      go: async (ctx, item: string) => ctx.stream("out", { retention: "1h" }).write(item),
    });
    await using engine = await createTestEngine({ services: [flow] });
    const connected = await openFeed(engine, OUT);
    await engine.call(flow.go, "old");
    const [first] = drain(connected);
    await engine.advance("59m");
    assert.equal(leftovers(engine).length, 2);
    await engine.advance("1m");
    assert.deepEqual(leftovers(engine), []);
    await engine.call(flow.go, "new");
    assert.deepEqual(formatEvents(drain(connected)), ["new", "<succeeded>"]);
    await assert.rejects(openFeed(engine, { ...OUT, after: first?.id }), { code: "stream-trimmed" });
  });
});
