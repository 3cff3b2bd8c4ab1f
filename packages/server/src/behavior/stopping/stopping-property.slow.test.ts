/** Runs random strict handlers with failures, cancellations and crashes, and checks the rules of docs/reference/stopping.md. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { object, service, TerminalError } from "@holdfast/sdk";
import * as fc from "fast-check";
import pLimit from "p-limit";
import PQueue from "p-queue";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";

const STRICT = { cancellation: "strict", warnings: false };
const MINUTE = 60_000;
const ignore = () => {};

/** The operations that `ctx.race` accepts. `run` is the state of one attempt, and `path` identifies a node. */
const OPERATIONS = {
  step: ({ ctx, world }, path) => ctx.run(path, () => world.work(path), { undo: () => world.undo(path) }),
  sleep: ({ ctx }, _, { minutes }) => ctx.sleep(minutes * MINUTE),
  call: ({ ctx, world }, path, { minutes }) => ctx.call(world.helpers.callee, { path, minutes }),
  signal: ({ ctx }, _, { minutes }) => ctx.signal(minutes % 2 === 0 ? "a" : "b"),
};

const NODES = {
  ...OPERATIONS,
  signal: async (run, ...node) => run.received.push(await OPERATIONS.signal(run, ...node)),
  async send({ ctx, world }, path) {
    const isLate = ctx.cancelSignal.aborted;
    await ctx.send(world.helpers.sent, { path, isLate });
  },
  write: ({ ctx }) => ctx.state.set(ctx.cancelSignal.aborted ? "late" : "early", true),
  async fail({ ctx }, _, { minutes }) {
    await ctx.sleep(minutes * MINUTE);
    throw new TerminalError("failed");
  },
  async race(run, path, { operations, minutes }) {
    const items = operations.map((node, index) => OPERATIONS[node.kind](run, `${path}.${index}`, node));
    const value = await run.ctx.race(items, { cancelLosers: minutes % 2 === 0 });
    if (value !== undefined) run.received.push(value);
  },
};

const GROUPS = {
  async sequence(tasks) {
    for (const task of tasks) await task();
  },
  all: (tasks) => Promise.all(tasks.map((task) => task())),
  allSettled: (tasks) => Promise.allSettled(tasks.map((task) => task())),
  nativeRace: (tasks) => Promise.race(tasks.map((task) => task())),
  limit: (tasks) => pLimit(2).map(tasks, (task) => task()),
  queue: (tasks) => new PQueue({ concurrency: 1 }).addAll(tasks),
  ignoring: (tasks) => GROUPS.sequence(tasks.map((task) => () => task().catch(ignore))),
  async lease(tasks, { ctx, world }, path) {
    world.leased.add(path);
    try {
      await GROUPS.all(tasks);
    } finally {
      await ctx.cleanup((c) => c.call(world.helpers.release, path));
    }
  },
};

async function execute(run, path, node) {
  if (node.children === undefined) return await NODES[node.kind](run, path, node);
  const tasks = node.children.map((child, index) => () => execute(run, `${path}.${index}`, child));
  return await GROUPS[node.kind](tasks, run, path);
}

/** The systems outside the engine. */
class World {
  isCancelled = false;
  violations = [];
  worked = new Set();
  leased = new Set();
  released = new Set();
  callees = new Set();
  helpers = service("helpers", STRICT, {
    callee: async (ctx, { path, minutes }) => {
      try {
        await ctx.run("start", () => void this.callees.add(this.requireActive(path)));
        await ctx.sleep(minutes * MINUTE);
      } finally {
        await ctx.cleanup((c) =>
          c.sleep("3m").then(() => c.run("end", () => void this.callees.delete(path))),
        );
      }
    },
    release: (ctx, path) =>
      ctx.sleep("1m").then(() => ctx.run("release", () => void this.released.add(path))),
    sent: async (_, { path, isLate }) =>
      void (isLate && this.violations.push(`${path} was sent after the cancellation`)),
    tell: async (ctx, { id, name, value }) => ctx.sendSignal(id, name, value),
  });

  requireActive(path) {
    if (this.isCancelled) this.violations.push(`${path} started after the cancellation`);
    return path;
  }

  requireStopped(when) {
    for (const path of this.callees) this.violations.push(`the callee ${path} is running at ${when}`);
    for (const path of this.leased)
      if (!this.released.has(path)) this.violations.push(`${path} is leased at ${when}`);
  }

  work(path) {
    this.worked.add(this.requireActive(path));
  }

  undo(path) {
    this.requireStopped(`the undo of ${path}`);
    this.worked.delete(path);
  }
}

/** Once all signals have been sent, stores those that the handler received together with those that are still available. */
async function collectSignals(c, received) {
  await c.sleep("2h");
  for (;;) {
    const value = await c.race([c.signal("a"), c.signal("b"), c.sleep("1s")]);
    if (value === undefined)
      return c.state.set(
        "signals",
        received.toSorted((a, b) => a - b),
      );
    received.push(value);
  }
}

async function check({ program, actions, collects, replay }) {
  const world = new World();
  const jobs = object("jobs", STRICT, {
    async run(ctx) {
      const run = { ctx, world, received: [] };
      if (collects)
        ctx.cancelSignal.addEventListener("abort", () => ctx.cleanup((c) => collectSignals(c, run.received)));
      await execute(run, "root", program);
      await ctx.sleep("1d").catch(ignore);
    },
    async next(ctx) {
      await ctx.run("look", () => world.requireStopped("the next call"));
      return [await ctx.state.get("late"), await ctx.state.get("signals")];
    },
  });
  const log = ({ level, message }) => level === "error" && world.violations.push(message);
  let engine = await createTestEngine({ services: [jobs, world.helpers], log, replay });
  try {
    const { invocationId: id } = await engine.send(jobs.run, "key");
    const next = await engine.send(jobs.next, "key");
    const sent = [];
    for (const action of ["settle", ...actions, "cancel"]) {
      if (action === "crash") engine = await engine.restart();
      else if (action === "advance") await engine.advance("2m");
      else if (action.length === 1)
        await engine.call(world.helpers.tell, { id, name: action, value: sent.push(sent.length + 1) });
      else await engine.settle();
      if (action !== "cancel" || engine.describe(id).status === "completed") continue;
      await engine.handle(id).cancel();
      world.isCancelled = true;
    }
    await engine.advance("6h");
    assert.deepEqual(
      [world.violations, [...world.worked], engine.describe(id).status],
      [[], [], "completed"],
    );
    await assert.rejects(engine.handle(id).attach(), { message: /^(failed|Cancelled)/ });
    assert.deepEqual(await engine.handle(next.invocationId).attach(), [
      undefined,
      collects ? sent : undefined,
    ]);
  } finally {
    await engine.close();
  }
}

const kindOf = (table) => fc.constantFrom(...Object.keys(table));
const several = (item) => fc.array(item, { minLength: 2, maxLength: 4 });
const minutes = fc.integer({ min: 1, max: 6 });
const leaf = fc.record({
  kind: kindOf(NODES),
  minutes,
  operations: several(fc.record({ kind: kindOf(OPERATIONS), minutes })),
});
const tree = (depth) =>
  fc.record({
    kind: kindOf(GROUPS),
    children: several(depth === 0 ? leaf : fc.oneof(leaf, tree(depth - 1))),
  });
const action = fc.constantFrom(
  "advance",
  "advance",
  "advance",
  "a",
  "a",
  "b",
  "b",
  "settle",
  "crash",
  "crash",
  "cancel",
);

it("random strict handlers stop by the rules", async () => {
  const scenario = fc.record({
    program: tree(2),
    actions: fc.array(action, { minLength: 3, maxLength: 16 }),
    collects: fc.boolean(),
    replay: fc.constantFrom(undefined, "always"),
  });
  await fc.assert(fc.asyncProperty(scenario, check), { seed: 1, numRuns: 150 });
});
