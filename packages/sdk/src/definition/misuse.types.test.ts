/**
 * Code that the compiler must reject. Each line below a directive fails to compile. If the line compiled, the unused
 * directive would be an error.
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { z } from "zod";

import type { Context, StepContext } from "../context.ts";
import type { CheckDurable, Durable } from "../durable-value.ts";
import { object, service } from "../services/service.ts";
import { workflow } from "../services/workflow.ts";
import { handler, shared } from "./handler.ts";

const mail = service("mail", {
  send: handler(
    { input: z.object({ to: z.string(), text: z.string() }) },
    async (_ctx, input) => input.to.length,
  ),
  ping: async () => "pong",
  late: handler({ input: z.date() }, async (_ctx, at) => at.getTime()),
});

const counter = object(
  "counter",
  { state: { count: z.number() } },
  {
    add: async (ctx, amount: number) => {
      const count = ((await ctx.state.get("count")) ?? 0) + amount;
      ctx.state.set("count", count);
      // @ts-expect-error: the state has no such key
      ctx.state.set("cuont", count);
      // @ts-expect-error: the declared type is a number
      ctx.state.set("count", "many");
      return count;
    },
    read: shared({}, async (ctx) => {
      // @ts-expect-error: a shared handler cannot write state
      ctx.state.set("count", 1);
      // @ts-expect-error: a shared handler cannot clear state
      ctx.state.clearAll();
      return ctx.state.get("count");
    }),
  },
);

const bag = object("bag", {
  put: async (ctx, text: string) => {
    ctx.state.set("anything", text);
    return ctx.state.get<string>("anything");
  },
});

const release = workflow(
  "release",
  {
    input: z.object({ app: z.string() }),
    promises: { approval: z.object({ ok: z.boolean() }) },
    state: { phase: z.string() },
  },
  async (ctx, input) => {
    const approval = await ctx.promise("approval");
    ctx.state.set("phase", input.app);
    // @ts-expect-error: the promise is not declared
    await ctx.promise("aproval");
    return approval.ok;
  },
  {
    approve: async (ctx, by: string) => {
      await ctx.promise("approval").resolve({ ok: by !== "" });
      // @ts-expect-error: the payload must be an object
      await ctx.promise("approval").resolve(true);
      // @ts-expect-error: a shared handler cannot write state
      ctx.state.set("phase", "approved");
      return ctx.state.get("phase");
    },
    peek: handler({}, (ctx) => ctx.promise("approval").peek()),
  },
);

const keyed = workflow(
  "keyed",
  { input: z.object({ id: z.string() }), key: (input) => input.id },
  async () => 1,
);

const plain = workflow("plain", async (ctx, greeting: string) => greeting + ctx.key, {
  look: (ctx) => ctx.state.keys(),
});
const plainest = workflow("plainest", (ctx) => ctx.run("work", () => 1));

async function calls(ctx: Context): Promise<void> {
  const greeted: string = await ctx.call(plain, "k", "hi");
  const keys: readonly string[] = await ctx.call(plain.handlers.look, "k");
  const worked: number = await ctx.call(plainest, "k");
  assert.ok([greeted, keys, worked]);
  // @ts-expect-error: the greeting must be a string
  await ctx.call(plain, "k", 1);
  const length: number = await ctx.call(mail.send, { to: "kim", text: "hi" });
  const pong: string = await ctx.call(mail.ping);
  const time: number = await ctx.call(mail.late, new Date());
  const count: number = await ctx.call(counter.add, "visits", 1);
  const read: number | undefined = await ctx.call(counter.read, "visits");
  const put: string | undefined = await ctx.call(bag.put, "b", "x");
  const ok: boolean = await ctx.call(release, "r1", { app: "shop" });
  const phase: string | undefined = await ctx.call(release.handlers.approve, "r1", "kim");
  const one: number = await ctx.call(keyed, { id: "k" });
  assert.ok([length, pong, time, count, read, put, ok, phase, one]);

  const scoped: string = await ctx.call(mail.ping, undefined, { scope: "acme", limitKey: "mail/eu" });
  const released: boolean = await ctx.attach({ workflow: release, key: "r1", scope: "acme" });
  assert.ok([scoped, released, ctx.scope?.length, ctx.limitKey?.length]);
  // @ts-expect-error: the scope must be a string
  await ctx.call(mail.ping, undefined, { scope: 1 });
  // @ts-expect-error: `limitKey` applies only to calls and does not identify a workflow run
  await ctx.attach({ workflow: release, key: "r1", scope: "acme", limitKey: "a" });

  // @ts-expect-error: `text` is missing
  await ctx.send(mail.send, { to: "kim" }, { delay: "3d" });
  // @ts-expect-error: an unknown field is probably a typo
  await ctx.call(mail.send, { to: "kim", text: "hi", subjct: "x" });
  await ctx.send(mail.ping, undefined, { delay: "3d" });
  // @ts-expect-error: the options are in the input position, so the delay would be ignored
  await ctx.send(mail.ping, { delay: "3d" });
  // @ts-expect-error: "3 days" is not a valid duration
  await ctx.send(mail.send, { to: "kim", text: "hi" }, { delay: "3 days" });
  // @ts-expect-error: "3 days" is not a valid duration
  await ctx.sleep("3 days");
  // @ts-expect-error: a duration requires a unit
  await ctx.sleep(3000);
  // @ts-expect-error: the key is missing
  await ctx.call(counter.add, 1);
  // @ts-expect-error: the input is missing
  await ctx.call(counter.add, "visits");
  // @ts-expect-error: the key is derived from the input
  await ctx.call(keyed, "k", { id: "k" });
  // @ts-expect-error: no such handler
  await ctx.call(counter.subtract, "visits", 1);
  // @ts-expect-error: plain services have no state
  void ctx.state;
}

async function steps(ctx: Context): Promise<void> {
  const kept = await ctx.run("rich", async () => ({
    at: new Date(),
    names: new Map([["a", new Set([1n])]]),
  }));
  assert.ok(kept.at.getTime() > 0 && kept.names.get("a"));
  const json: Json = await ctx.run("json", async () => JSON.parse("{}") as Json);
  const tree: Tree = await ctx.run("tree", async (): Promise<Tree> => ({
    name: "a",
    children: [],
    byName: new Map(),
  }));
  const pair: [string, Date] = await ctx.run("tuple", (): [string, Date] => ["a", new Date()]);
  assert.ok([json, tree, pair]);
  // @ts-expect-error: a function cannot be stored
  await ctx.run("function", () => () => 1);
  // @ts-expect-error: a function nested in a recursive type cannot be stored
  void (await ctx.run("plugins", async (): Promise<Plugin[]> => [])).length;
  const entity = await ctx.run(
    "entity",
    () =>
      new (class {
        id = 7;
      })(),
  );
  const record = await ctx.run(
    "record",
    () =>
      new (class {
        id = 7;
        save(): void {}
      })(),
  );
  // @ts-expect-error: an instance with a method cannot be stored
  void record.id;
  // @ts-expect-error: a function inside a result cannot be stored
  void (await ctx.run("method", async () => ({ id: 7, close: () => {} }))).id;
  // @ts-expect-error: a promise inside a result cannot be stored
  void (await ctx.run("promise", () => ({ later: Promise.resolve(1) }))).later;
  await ctx.run("ignored", ({ signal }) => fetch("http://localhost:1", { signal }), { undo: () => {} });
  // @ts-expect-error: an undo cannot read a result that cannot be stored
  await ctx.run("read by the undo", () => new Response(), { undo: (response) => response?.status });
  const payment = await ctx.run("expandable", (): { id: number; plugin: string | Plugin | null } => ({
    id: 7,
    plugin: "pl_1",
  }));
  const customer = await ctx.run("optional", (): { id: number; page?: { data: Plugin[] } } => ({ id: 7 }));
  assert.equal(payment.id + customer.id, entity.id);
  const tags: Durable<{ tags?: string[] }> = { tags: ["new"] as readonly string[] };
  const wrapper: Context["run"] = (name, step, options) => ctx.run(name, step, options);
  assert.ok([tags, wrapper]);
  // @ts-expect-error: a nullable instance with a method cannot be stored
  void (await ctx.run("nullable", (): { total: Plugin | null } => ({ total: null }))).total;
  // @ts-expect-error: the undo function receives the step's result, which is a number
  await ctx.run("undo", () => 1, { undo: (result: string | undefined) => result });
  await ctx.run("undo", () => 1, { undo: (result) => result?.toFixed() });
}

type Json = string | number | boolean | null | Json[] | { [key: string]: Json };

interface Tree {
  readonly name: string;
  readonly children: readonly Tree[];
  readonly byName: ReadonlyMap<string, Tree>;
}

interface Plugin {
  readonly parts: readonly Plugin[];
  start(): void;
}

/** A wrapper around `ctx.run` that is generic in the result type. */
async function around<Result, Item>(
  ctx: Context,
  work: () => Promise<Result>,
  list: (step: StepContext) => Item[],
): Promise<{ readonly first: Result; readonly rest: readonly Item[] }> {
  const first = await ctx.run("first", work, { undo: (result) => result });
  const rest = await ctx.run("rest", async (step) => ({ at: new Date(), items: list(step) }));
  return { first, rest: rest.items };
}

async function checkedAround<Result>(
  ctx: Context,
  work: (() => Promise<Result>) & CheckDurable<Result>,
): Promise<Result> {
  return ctx.run("checked", work);
}

async function useAround(ctx: Context): Promise<void> {
  const { first, rest } = await around(
    ctx,
    async () => 1,
    () => ["a"],
  );
  const sum: number = first + rest.join("").length;
  assert.ok(sum + (await checkedAround(ctx, async () => 1)));
  // @ts-expect-error: a wrapper around ctx.run can also reject values that cannot be stored
  await checkedAround(ctx, async () => () => 1);
}

async function fromOutside(): Promise<void> {
  const client = connect({ url: "http://localhost:1" });
  await client.promise(release, "r1", "approval").resolve({ ok: true });
  // @ts-expect-error: the promise is not declared
  await client.promise(release, "r1", "aproval").resolve({ ok: true });
  // @ts-expect-error: the payload field is named `ok`
  await client.promise(release, "r1", "approval").resolve({ okay: true });
  // @ts-expect-error: only a workflow's main handler has promises
  await client.promise(counter.add, "visits", "approval").peek();
  const run = client.workflow(release, "r1");
  await run.submit({ app: "shop" });
  // @ts-expect-error: `app` must be a string
  await run.submit({ app: 1 });
  const outcome: boolean = await run.attach();
  await client.promise(release, "r1", "approval", { scope: "acme" }).resolve({ ok: true });
  await client.workflow(release, "r1", { scope: "acme", limitKey: "eu" }).submit({ app: "shop" });
  // @ts-expect-error: no such option
  client.workflow(release, "r1", { tenant: "acme" });
  const sum: number = await client.call(counter.add, "visits", 1, { idempotencyKey: "1" });
  // @ts-expect-error: `delay` applies only to sends
  await client.call(counter.add, "visits", 1, { delay: "3d" });
  const handle = await client.send(counter.add, "visits", 1, { delay: "3d" });
  const late: number = await handle.attach();
  assert.ok([outcome, sum, late]);
}

test("the misuses above do not compile", () => {
  assert.ok(calls.length === 1 && steps.length === 1 && useAround.length === 1 && fromOutside.length === 0);
});
