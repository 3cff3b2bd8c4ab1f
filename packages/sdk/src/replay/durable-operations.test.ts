import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType, type Notification } from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { drive, valueOf } from "../testing/drive-handler.ts";
import { waitTicks } from "../testing/fake-engine.ts";
import { signal } from "../testing/messages.ts";

const newest = (name: string, value?: unknown) => signal(name, value, { toNewest: true });

/** Returns the handler's results when the signals arrive while it waits, when they all arrive earlier, and on replay. */
async function outcomes(
  run: (ctx: Context) => unknown,
  signals: readonly Notification[],
): Promise<unknown[]> {
  const live = drive(run, { engine: { signals } });
  const value = valueOf(await live.engine.run());
  const early = drive(
    async (ctx) => {
      await ctx.run("busy", () => waitTicks(20));
      return run(ctx);
    },
    { engine: { signals } },
  );
  const afterwards = valueOf(await early.engine.run());
  const replayed = drive(run, { engine: { journal: live.engine.journal.slice(0, -1) } });
  return [value, afterwards, valueOf(await replayed.engine.run())];
}

function alike(value: unknown): unknown[] {
  return [value, value, value];
}

async function told(ctx: Context, name: string): Promise<string> {
  await ctx.signal(name);
  return name;
}

test("a loop over races sees every signal, in arrival order", async () => {
  const names = ["pause", "resume", "pause", "pause", "resume"];
  const watch = async (ctx: Context): Promise<readonly string[]> => {
    const seen: string[] = [];
    while (seen.length < names.length)
      seen.push(await Promise.race([told(ctx, "pause"), told(ctx, "resume")]));
    return seen;
  };
  assert.deepEqual(
    await outcomes(
      watch,
      names.map((name) => newest(name)),
    ),
    alike(names),
  );
});

test("waits that start together receive signals in creation order, and an awaited one goes first", async () => {
  const votes = [newest("vote", 1), newest("vote", 2), newest("vote", 3)];
  const together = (ctx: Context): unknown =>
    Promise.all([ctx.signal("vote"), ctx.signal("vote"), ctx.signal("vote")]);
  assert.deepEqual(await outcomes(together, votes), alike([1, 2, 3]));
  const inTurn = async (ctx: Context): Promise<unknown> => {
    const first = ctx.signal("vote");
    await ctx.run("ask", () => undefined);
    const second = ctx.signal("vote");
    return [await first, await second];
  };
  const { engine } = drive(inTurn, {
    engine: { signals: votes.slice(0, 2), choose: (ready) => indexOfAnswer(ready) },
  });
  assert.deepEqual(valueOf(await engine.run()), [1, 2]);
});

/** Chooses a signal only when no other notification is ready. */
function indexOfAnswer(ready: readonly Notification[]): number {
  const answer = ready.findIndex(({ type }) => type !== MessageType.Signal);
  return Math.max(0, answer);
}

test("a signal recorded by an older engine goes to the oldest wait, as it originally did", async () => {
  const twice = async (ctx: Context): Promise<unknown> => {
    const first = ctx.signal("tick").then((value) => ["first", value]);
    await ctx.run("a", () => 1);
    return Promise.race([first, ctx.signal("tick").then((value) => ["second", value])]);
  };
  const choose = indexOfAnswer;
  const before = drive(twice, { engine: { signals: [signal("tick", 1)], choose } });
  assert.deepEqual(valueOf(await before.engine.run()), ["first", 1]);
  const now = drive(twice, { engine: { signals: [newest("tick", 1)], choose } });
  assert.deepEqual(valueOf(await now.engine.run()), ["second", 1]);
});

test("JSON.stringify accepts an awakeable", async () => {
  const { engine } = drive((ctx) => JSON.stringify(ctx.awakeable()));
  assert.match(String(valueOf(await engine.attempt())), /"id":/);
});
