/** Serves the handlers of the `stall` scenarios. Each unit of work has an index, by which the benchmark verifies that it ran. */
import { serve, service, TerminalError } from "@holdfast/sdk";

import { startControl } from "./control.ts";

type Range = readonly [first: number, count: number];

process.on("disconnect", () => process.exit());

const control = await startControl();
let isRepaired = false;

const work = service("work", {
  run: async (_ctx, index: number) => control.count("finished", String(index)),
  failUntilRepaired: async (_ctx, index: number) => {
    if (!isRepaired) throw new TerminalError("the provider is unavailable");
    control.count("finished", String(index));
  },
  sleep: async (ctx, index: number) => {
    control.count("started", String(index));
    try {
      await ctx.sleep("1d");
    } catch (error) {
      control.count("finished", String(index));
      throw error;
    }
  },
  awaitSignal: async (ctx, index: number) => {
    control.count("started", String(index));
    await ctx.signal("continue");
    control.count("finished", String(index));
  },
});

const driver = service("driver", {
  enqueue: async (ctx, range: Range) => {
    await Promise.all(indexesOf(range).map((index) => ctx.send(work.run, index)));
  },
  startWaiting: async (ctx, range: Range) => {
    const sent = await Promise.all(indexesOf(range).map((index) => ctx.send(work.awaitSignal, index)));
    return sent.map(({ invocationId }) => invocationId);
  },
  signal: async (ctx, ids: readonly string[]) => {
    for (const id of ids) ctx.sendSignal(id, "continue");
  },
  repair: async () => {
    isRepaired = true;
  },
  sizeOf: async (_ctx, value: unknown) => JSON.stringify(value).length,
});

const parent = service("parent", {
  callFailing: async (ctx, count: number) => {
    const calls = indexesOf([0, count]).map((index) => ctx.call(work.failUntilRepaired, index));
    for (const result of await Promise.allSettled(calls))
      if (result.status === "rejected") throw result.reason;
  },
  callSleeping: async (ctx, count: number) => {
    await Promise.all(indexesOf([0, count]).map((index) => ctx.call(work.sleep, index)));
  },
});

function indexesOf([first, count]: Range): number[] {
  return Array.from({ length: count }, (_, offset) => first + offset);
}

const endpoint = await serve({ services: [work, driver, parent], port: 0 });
process.send?.({ url: endpoint.url, controlPort: control.port });
