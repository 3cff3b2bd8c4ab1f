import assert from "node:assert/strict";
import { it } from "node:test";

import { decodeMessage, encodeMessage, MessageType, type SdkMessage } from "@holdfast/protocol";
import { handler, service, type Context } from "@holdfast/sdk";

import { createTestEngine, type TestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { messageToEngineTime } from "./engine-time.ts";
import { fakeConnection } from "./testing/fake-connection.ts";

const HOUR = 3_600_000;

/** Advances time by `ms`. Unlike `advance`, this ignores the wall clock. */
async function pass(engine: TestEngine, ms: number): Promise<void> {
  const until = engine.clock.elapsed() + ms;
  await engine.settle();
  while (engine.clock.step(until)) await engine.settle();
  await engine.settle();
}

it("a handler process is not considered unresponsive when the wall clock jumps forward", () => {
  const { clock, socket, connection } = fakeConnection();
  const pass = (ms: number): void => {
    const until = clock.elapsed() + ms;
    while (clock.step(until));
  };
  clock.now = () => clock.elapsed() + HOUR;
  pass(25_000);
  assert.equal(socket.isLost, false);
  clock.now = () => clock.elapsed() - HOUR;
  pass(25_000);
  assert.ok(socket.isLost, "it has been silent for longer than it may, whatever the wall clock says");
  connection.close("over");
});

const never = () => new Promise<void>(() => {});

for (const [what, hang, reason] of [
  ["handler", never, /did not make progress or suspend/],
  ["step", (ctx: Context) => ctx.run("never", never), /step "never" did not finish/],
] as const) {
  it(`a hanging ${what} is aborted when its timeout expires, not when the wall clock jumps forward`, async () => {
    const attempts: number[] = [];
    const stuck = service("stuck", {
      run: handler({ inactivityTimeout: "1m", abortTimeout: "1m" }, async (ctx: Context) => {
        attempts.push(ctx.attempt);
        await hang(ctx);
      }),
    });
    await using engine = await createTestEngine({ services: [stuck], log: () => {} });
    const { clock } = engine;
    const { invocationId } = await engine.send(stuck.run);
    await pass(engine, 1_000);
    clock.now = () => clock.elapsed() + HOUR;
    await pass(engine, 30_000);
    clock.now = () => clock.elapsed() + 2 * HOUR;
    await pass(engine, 30_000);
    assert.deepEqual(attempts, [1]);
    await pass(engine, 150_000);
    assert.equal(attempts[1], 2);
    assert.match(rowOf(engine, invocationId).lastFailure?.message ?? "", reason);
  });
}

it("a failed step is retried promptly even if the wall clock is set back in the meantime", async () => {
  const attempts: number[] = [];
  const flaky = service("flaky", {
    run: handler({ retry: { initial: "1s" } }, async (ctx: Context) => {
      attempts.push(ctx.attempt);
      const other = ctx.run("still running", () => new Promise<void>(() => {}));
      await ctx.run("fails", () => {
        throw new Error("out of order");
      });
      await other;
    }),
  });
  await using engine = await createTestEngine({ services: [flaky] });
  const { clock } = engine;
  await engine.send(flaky.run);
  await engine.settle();
  clock.now = () => clock.elapsed() - HOUR;
  await pass(engine, 5_000);
  assert.ok(attempts.length > 1, `${attempts.length} attempts`);
});

it("a sleep lasts the requested duration, whether it starts before or after the clock is set back", async () => {
  const naps = service("naps", {
    // The invocations suspend while they sleep, so waking them requires a replay.
    nap: handler({ inactivityTimeout: "1ms" }, async (ctx: Context) => {
      await ctx.sleep("10s");
      await ctx.sleep("10s");
      return "rested";
    }),
    flaky: handler({ retry: { initial: "10s" } }, async (ctx: Context) => {
      if (ctx.attempt === 1) throw new Error("once");
      return "recovered";
    }),
  });
  await using engine = await createTestEngine({ services: [naps] });
  const { clock } = engine;
  const ended = new Set<string>();
  const note = (name: string, handle: { attach(): Promise<unknown> }): void => {
    void handle.attach().then(() => ended.add(name));
  };
  note("before", await engine.send(naps.nap));
  note("retry before", await engine.send(naps.flaky));
  await pass(engine, 1_000);
  clock.now = () => clock.elapsed() - HOUR;
  note("after", await engine.send(naps.nap));
  note("retry after", await engine.send(naps.flaky));
  note("delayed", await engine.send(naps.flaky, undefined, { delay: "25s" }));
  await pass(engine, 8_900);
  assert.deepEqual([...ended], []);
  await pass(engine, 5_000);
  assert.deepEqual([...ended].sort(), ["retry after", "retry before"]);
  await pass(engine, 4_900);
  assert.equal(ended.has("before") || ended.has("after"), false);
  await pass(engine, 1_300);
  assert.deepEqual([ended.has("before"), ended.has("after")], [true, true]);
  assert.equal(ended.has("delayed"), false);
  await pass(engine, 20_000);
  assert.equal(ended.size, 5);
});

it("a call that a handler sends or reschedules starts after the given delay, even after the clock is set back", async () => {
  const started = new Set<string>();
  const mail = service("mail", {
    note: async (_ctx: Context, name: string) => {
      started.add(name);
    },
    plan: async (ctx: Context) => {
      await ctx.send(mail.note, "at once");
      await ctx.send(mail.note, "sent", { delay: "10s" });
      const moved = await ctx.send(mail.note, "moved", { delay: "1h" });
      await moved.reschedule("20s");
    },
  });
  await using engine = await createTestEngine({ services: [mail] });
  const { clock } = engine;
  await pass(engine, 1_000);
  clock.now = () => clock.elapsed() - HOUR;
  await engine.send(mail.plan);
  await pass(engine, 9_900);
  assert.deepEqual([...started], ["at once"]);
  await pass(engine, 200);
  assert.deepEqual([...started], ["at once", "sent"]);
  await pass(engine, 9_700);
  assert.deepEqual([...started], ["at once", "sent"]);
  await pass(engine, 400);
  assert.deepEqual([...started], ["at once", "sent", "moved"]);
});

const sleep = { type: MessageType.Sleep, wakeUpAt: 5_000, completionId: 1 } as const;
const send = {
  type: MessageType.OneWayCall,
  service: "mail",
  handler: "note",
  key: "",
  parameter: new Uint8Array(),
  invokeAt: 5_000,
  headers: [],
  invocationIdCompletionId: 1,
} as const;

function recorded(message: SdkMessage, clock: { readonly now: () => number; readonly aheadOfWall: number }) {
  const sent = messageToEngineTime({ message, body: encodeMessage(message) }, clock);
  assert.deepEqual(decodeMessage(sent.message.type, sent.body), sent.message);
  return sent.message;
}

it("a wait lasts the duration that the handler sent, regardless of the handler's clock", () => {
  const clock = { now: () => 1_000_000, aheadOfWall: HOUR };
  assert.deepEqual(recorded({ ...sleep, afterMs: 30 }, clock), { ...sleep, wakeUpAt: 1_000_030 });
  assert.deepEqual(recorded({ ...sleep, afterMs: 0 }, clock), { ...sleep, wakeUpAt: 1_000_000 });
  assert.deepEqual(recorded({ ...send, afterMs: 30 }, clock), { ...send, invokeAt: 1_000_030 });
  assert.deepEqual(recorded({ ...send, invokeAt: 0 }, clock), { ...send, invokeAt: 0 });
});

it("a timestamp without a duration is interpreted using this machine's wall clock", () => {
  assert.deepEqual(recorded(sleep, { now: () => 1_000_000, aheadOfWall: 0 }), sleep);
  assert.deepEqual(recorded(sleep, { now: () => 1_000_000, aheadOfWall: HOUR }), {
    ...sleep,
    wakeUpAt: 5_000 + HOUR,
  });
});

it("a timestamp near the maximum is clamped to the maximum", () => {
  const clock = { now: () => HOUR, aheadOfWall: HOUR };
  const last = { ...sleep, wakeUpAt: Number.MAX_SAFE_INTEGER };
  assert.deepEqual(recorded({ ...sleep, wakeUpAt: Number.MAX_SAFE_INTEGER - 1 }, clock), last);
  assert.deepEqual(recorded({ ...sleep, afterMs: Number.MAX_SAFE_INTEGER - 1 }, clock), last);
});
