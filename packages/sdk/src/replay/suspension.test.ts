import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { MessageType } from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { drive, errorIn, valueOf } from "../testing/drive-handler.ts";
import { waitTicks, type AttemptEnd } from "../testing/fake-engine.ts";
import { INPUT, signal } from "../testing/messages.ts";
import { echo } from "../testing/replay-programs.ts";

/** An engine that delivers nothing automatically. */
const silent = { choose: () => undefined };

function suspensionIn(end: AttemptEnd): Extract<AttemptEnd, { readonly kind: "suspended" }>["suspension"] {
  assert.equal(end.kind, "suspended", JSON.stringify(end));
  return end.kind === "suspended" ? end.suspension : assert.fail();
}

test("a suspension lists everything that the handler awaits, and always includes the cancel signal", async () => {
  const { engine } = drive(
    async (ctx) => {
      const { promise } = ctx.awakeable();
      ctx.awakeable(); // This one is never awaited.
      const first = ctx.signal("go");
      return Promise.race([promise, first, ctx.signal("other"), ctx.call(echo.back, "x"), ctx.sleep("2s")]);
    },
    { engine: silent },
  );
  assert.deepEqual(suspensionIn(await engine.attempt()), {
    type: MessageType.Suspension,
    completions: [2, 3],
    signals: [1, 17],
    namedSignals: [
      ["go", 0],
      ["other", 0],
    ],
  });
});

const LATE_WAITS = {
  "a signal": async (ctx, own) => (await own, ctx.signal("go")),
  "a short sleep": async (ctx, own) => (await own, ctx.sleep("2s")),
  "an awakeable that it made before": async (ctx, own) => {
    const { promise } = ctx.awakeable();
    await own;
    return promise;
  },
};
for (const [what, handler] of Object.entries(LATE_WAITS)) {
  test(`a handler that is asked to suspend while awaiting its own promise suspends when it waits for ${what}`, async () => {
    const own = Promise.withResolvers();
    const { engine } = drive((ctx) => handler(ctx, own.promise), { engine: silent });
    engine.begin().receive({ type: MessageType.SuspendRequest });
    await setImmediate();
    own.resolve();
    await setImmediate();
    assert.equal(engine.end?.kind, "suspended");
  });
}

test("a named signal is listed with the number of consumed signals of that name", async () => {
  const go = signal("go", 1);
  const { engine } = drive(
    async (ctx) => [await ctx.signal("go"), await ctx.signal("go"), await ctx.signal("go")],
    {
      engine: { ...silent, journal: [INPUT, go, go] },
    },
  );
  assert.deepEqual(suspensionIn(await engine.attempt()).namedSignals, [["go", 2]]);
});

test("a running step is finished and acknowledged before the suspension", async () => {
  let finish = (): void => {};
  const { engine } = drive(async (ctx) => {
    const value = await ctx.run(
      "slow",
      () => new Promise<string>((resolve) => (finish = () => resolve("done"))),
    );
    await ctx.awakeable().promise;
    return value;
  });
  const session = engine.begin();
  await waitTicks(2);
  session.receive({ type: MessageType.SuspendRequest });
  await waitTicks(5);
  assert.equal(engine.end, undefined, "the step still runs");
  finish();
  await waitTicks(5);
  assert.equal(engine.end, undefined, "its result is not recorded yet");
  session.receive({ type: MessageType.RunAck, completionId: 1 });
  await waitTicks(5);
  assert.deepEqual(suspensionIn(engine.end ?? assert.fail()).signals, [1, 17]);
});

test("a handler that awaits no durable operation is not suspended", async () => {
  const { engine } = drive(async () => {
    await waitTicks(20);
    return "done";
  });
  assert.equal(valueOf(await engine.attempt()), "done");
});

// Engines that do not support `afterMs` record the message unchanged. The clock always reads 1,000,000 here.
const NEARLY_OVER = {
  type: MessageType.Sleep,
  wakeUpAt: 1_000_100,
  afterMs: 60_000,
  completionId: 1,
} as const;

for (const [what, suspends, run, journal] of [
  ["a long sleep", true, (ctx) => ctx.sleep("5s")],
  ["a short sleep", false, (ctx) => ctx.sleep("4999ms")],
  ["the short rest of a recorded sleep", false, (ctx) => ctx.sleep("1m"), [INPUT, NEARLY_OVER]],
  [
    "a long sleep beside an awakeable",
    false,
    (ctx) => Promise.race([ctx.sleep("3d"), ctx.awakeable().promise]),
  ],
] as const) {
  test(`${what} ${suspends ? "suspends without being asked" : "waits to be asked"}`, async () => {
    const { engine } = drive(run, { engine: { ...silent, journal } });
    engine.begin();
    await waitTicks();
    assert.equal(engine.end?.kind, suspends ? "suspended" : undefined);
  });
}

test("a long sleep that lost a race does not suspend the handler, which may await something outside of Holdfast", async () => {
  const { engine } = drive(
    async (ctx) => {
      await Promise.race([ctx.sleep("3d"), ctx.run("a", () => 1)]);
      await waitTicks(3);
      return "done";
    },
    { engine: { choose: (ready) => ready.findIndex(({ type }) => type === MessageType.RunCompletion) } },
  );
  assert.equal(valueOf(await engine.attempt()), "done");
});

test("a long sleep concurrent with a finished step suspends on request", async () => {
  const { engine } = drive((ctx) => Promise.all([ctx.sleep("3d"), ctx.run("a", () => 1)]), {
    engine: silent,
  });
  const session = engine.begin();
  await waitTicks(4);
  session.receive({ type: MessageType.RunAck, completionId: 2 });
  await waitTicks(4);
  assert.equal(engine.end, undefined);
  session.receive({ type: MessageType.SuspendRequest });
  await waitTicks(4);
  assert.deepEqual(suspensionIn(engine.end ?? assert.fail()).completions, [1]);
});

test("a step that is only backing off leaves the wait to the engine, immediately if the backoff is long", async () => {
  const never = { environment: { timers: { set: () => () => {} } } };
  const flaky = (ctx: Context, initial: "10m" | "1s"): Promise<never> =>
    ctx.run("flaky", () => Promise.reject(new Error("no")), { retry: { initial, max: "1h" } });

  const long = drive((ctx) => flaky(ctx, "10m"), never);
  long.engine.begin();
  await waitTicks(5);
  const error = errorIn(long.engine.end ?? assert.fail());
  assert.deepEqual([error.nextRetryDelayMs, error.relatedCommandName], [600_000, "flaky"]);

  const short = drive((ctx) => flaky(ctx, "1s"), never);
  const session = short.engine.begin();
  await waitTicks(5);
  assert.equal(short.engine.end, undefined);
  session.receive({ type: MessageType.SuspendRequest });
  await waitTicks(5);
  assert.equal(errorIn(short.engine.end ?? assert.fail()).nextRetryDelayMs, 1_000);

  const beside = drive(
    (ctx) => Promise.race([flaky(ctx, "10m"), ctx.awakeable().promise, ctx.sleep("30s")]),
    never,
  );
  const asked = beside.engine.begin();
  await waitTicks(5);
  assert.equal(beside.engine.end, undefined, "the awakeable may be settled at any moment");
  asked.receive({ type: MessageType.SuspendRequest });
  await waitTicks(5);
  const { nextRetryDelayMs, awaiting } = errorIn(beside.engine.end ?? assert.fail());
  assert.equal(nextRetryDelayMs, 600_000);
  assert.deepEqual(awaiting, { completions: [2], signals: [1, 17], namedSignals: [] });
});

test("an invalid message from the engine causes a protocol violation", async () => {
  const { engine } = drive((ctx) => ctx.awakeable().promise, { engine: silent });
  const session = engine.begin();
  await waitTicks(2);
  session.receive({ type: MessageType.RunAck, completionId: 9 });
  await waitTicks(2);
  assert.ok(engine.end !== undefined);
  assert.deepEqual(
    [errorIn(engine.end).code, errorIn(engine.end).message],
    [571, "protocol violation: an acknowledgement of step 9, which proposed no result"],
  );
});

test("a suspension waits for the effects of the last notification, even if an awaited operation has lost a race", async () => {
  const arrives = (name: string) => signal(name, name, { toNewest: true });
  const { engine } = drive(
    async (ctx) => {
      await Promise.race([ctx.signal("never"), ctx.signal("first")]);
      return ctx.signal("second");
    },
    { engine: silent },
  );
  const session = engine.begin();
  await waitTicks(1);
  session.receive(arrives("first"));
  session.receive(arrives("second"));
  session.receive({ type: MessageType.SuspendRequest });
  await waitTicks(1);
  assert.equal(valueOf(engine.end ?? assert.fail()), "second");
});
