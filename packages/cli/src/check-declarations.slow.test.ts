/** Tests what a check, a registration and a rollback report about `cancelOn`, state, event keys and finished waits. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { event, handler, object, service, workflow } from "@holdfast/sdk";
import { temporaryDirectory, until, type Json } from "@holdfast/testkit";
import { z } from "zod";

import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";

const idle = async () => {};
const summarize = ({ declarations = [], groups = [] }: Json) => [
  ...declarations.map(({ change, name }) => `${change} ${name}`),
  ...groups.map(({ verdict, cause }) => `${verdict} ${cause}`),
];

async function setUp(t, ...services) {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const commands = commandsWith(() => addressesOf(server));
  const serveCode = async (definitions, port?: number) => {
    const endpoint = await served(definitions, port);
    t.after(() => endpoint.close());
    return endpoint;
  };
  const current = await serveCode(services);
  await client.admin.deployments.register({ url: current.url });
  /** Returns the exit code of a strict check of a file or of definitions, followed by its findings. */
  const check = async (code, ...flags: string[]) => {
    const target = typeof code === "string" ? code : (await serveCode([code].flat())).url;
    const result = await commands.run("check", target, "--strict", "--json", ...flags);
    assert.notEqual(result.stdout, "", result.stderr);
    return [result.code, ...summarize(JSON.parse(result.stdout))];
  };
  return { server, client, current, serveCode, check, ...commands };
}

test("a removed cancelOn event has a warning, and an added one if an invocation lacks it", async (t) => {
  const orders = (...names: string[]) =>
    object("orders", { remind: handler({ cancelOn: names.map((name) => event(name)) }, idle) });
  const { client, check, text, json, serveCode } = await setUp(t, orders("paid"));
  assert.deepEqual(await check(orders("paid", "settled")), [0]);
  assert.deepEqual(await check(orders()), [1, "removed paid"]);
  assert.deepEqual(await check(orders(), "--accept", "paid"), [0, "removed paid"]);
  await text("send", "orders/a/remind", "--delay", "1d");
  assert.deepEqual(await check(orders("paid", "settled")), [0, "added settled"]);
  assert.deepEqual(await check(orders("settled")), [1, "removed paid", "added settled"]);

  const { url } = await serveCode([orders("settled")]);
  assert.deepEqual(summarize(await client.admin.deployments.check({ url })), [
    "removed paid",
    "added settled",
  ]);
  assert.match(await text("check", url), /"paid" will not cancel/);
  assert.match(await text("deployments", "register", url), /"paid" will not cancel/);
  assert.deepEqual(await check(orders("settled")), [0]);
  assert.deepEqual(summarize(await json("services", "rollback", "orders", "--dry-run")), ["removed settled"]);
});

test("an input field must be optional before it is removed, and when it is added", async (t) => {
  const shop = (line) =>
    service("shop", { buy: handler({ input: z.object({ lines: z.array(z.object(line)) }) }, idle) });
  const [required, optional] = [z.string(), z.string().optional()];
  const { check } = await setUp(t, shop({ sku: required, note: optional }));
  assert.deepEqual(await check(shop({ sku: optional, color: required.default("red") })), [0]);
  assert.deepEqual(await check(shop({ item: required })), [1, "removed lines.sku", "added lines.item"]);
});

const cart = (state?): Json => object("cart", { state }, { add: async (ctx) => ctx.state.set("cents", 5) });

test("declared state is compared while nothing is in flight", async (t) => {
  const order = (state) => workflow("order", { state }, idle);
  const cents = z.number();
  const { check } = await setUp(t, cart({ cents }), order({ cents }));
  for (const define of [cart, order]) {
    assert.deepEqual(await check(define({ cents, note: z.string() })), [0]);
    assert.deepEqual(await check(define({ amount: cents })), [1, "removed cents"]);
    assert.deepEqual(await check(define({ cents: z.string() })), [1, "changed cents"]);
  }
  const file = join(temporaryDirectory(t), "services.mjs");
  writeFileSync(
    file,
    `import { object } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
    export const cart = object("cart", { state: {} }, { add: async () => {} });`,
  );
  assert.deepEqual(await check(file), [1, "removed cents"]);
});

test("a first declaration passes despite outdated values, and needs no forced registration", async (t) => {
  const { client, check, current, serveCode } = await setUp(t, cart());
  await client.call(cart().add, "a");
  assert.deepEqual(await check(cart({ cents: z.number(), note: z.string() })), [0]);
  // The SDK of release 0.5 does not report declarations, so these can be unchanged programs.
  assert.deepEqual(await check(cart({ amount: z.number() })), [0]);
  assert.deepEqual(await check(cart({ cents: z.string() })), [0]);

  const { url } = current;
  let endpoint = current;
  const replace = async (state) => {
    await endpoint.close();
    endpoint = await serveCode([cart(state)], Number(new URL(url).port));
    const response = await client.admin.deployments.register({ url });
    return [response.changes[0].change, ...summarize(response)];
  };
  assert.deepEqual(await replace({ cents: z.number(), note: z.string() }), ["unchanged"]);
  assert.deepEqual(await replace({ cents: z.number() }), ["unchanged", "removed note"]);
  const forOlderServer: Json = await (await fetch(`${url}/discover`)).json();
  assert.deepEqual([forOlderServer.services.length, forOlderServer.state], [1, undefined]);
});

test("a delayed call that would miss or misread its state is not compatible", async (t) => {
  const account = ({ values = ["cents"], list = "items", cents = z.number() }): Json =>
    object(
      "account",
      { state: { cents } },
      {
        add: async (ctx) => [
          ctx.state.set("cents", 5),
          ctx.state.set("other" as never, 1 as never),
          ctx.state.list("items").append(1),
        ],
        async charge(ctx) {
          for (const name of values) await ctx.state.get(name as never);
          await ctx.state.list(list).read();
          await ctx.run("charge", idle);
        },
      },
    );
  const { client, check, text } = await setUp(t, account({}));
  await client.call(account({}).add, "a");
  await text("send", "account/a/charge", "--delay", "1d");
  assert.deepEqual(await check(account({ values: ["amount", "cents"] })), [0]);
  assert.deepEqual(await check(account({ values: ["amount"] })), [1, "unknown other-state"]);
  assert.deepEqual(await check(account({ list: "lines" })), [1, "unknown other-state"]);
  assert.deepEqual(await check(account({ cents: z.number().min(10) })), [1, "unknown schema"]);
});

test("a key function is evaluated on the events of in-flight invocations", async (t) => {
  const paid = (field: string) => event("paid", { key: (payment: Json) => payment[field] });
  const orders = (field: string) =>
    object("orders", { ship: handler({ on: paid(field) }, (ctx) => ctx.sleep("1d")) });
  const { client, check } = await setUp(t, orders("order"));
  await client.emit(paid("order"), { order: "o1", customer: "c1" }, { key: "explicit" });
  assert.deepEqual(await check(orders("order")), [0]);
  await client.emit(paid("order"), { order: "o2", customer: "c2" });
  assert.deepEqual(await check(orders("customer")), [1, "unknown event-key"]);
});

test("a strict check rejects a release that ends a trigger", async (t) => {
  const mail = (name: string, options: object) => service(name, { send: handler(options, idle) });
  const [on, schedule] = [event("paid"), { cron: "0 2 1 1 *" }];
  const unchanged = mail("mail", { on, schedule });
  const { check } = await setUp(t, unchanged);
  assert.deepEqual(await check(mail("mail", { on })), [1]);
  assert.deepEqual(await check(mail("mail", { schedule })), [1]);
  assert.deepEqual(await check(mail("mail", { schedule }), "--accept", "paid"), [0]);
  assert.deepEqual(await check([unchanged, mail("post", { on })]), [0]);
  assert.deepEqual(
    await check([unchanged, object("stock", { take: handler({ on: event("sold") }, idle) })]),
    [0],
  );
});

test("a strict check accepts other subscribers, but not a doubled one", async (t) => {
  const on = event("paid", { key: (payment: Json) => payment.order });
  const subscriber = (name: string) => service(name, { send: handler({ on }, idle) });
  const shop = service("shop", { idle });
  const { check } = await setUp(t, shop, subscriber("mail"));
  const results = {
    unrelated: await check(subscriber("audit")),
    keyed: await check([shop, subscriber("mail"), object("stock", { take: handler({ on }, idle) })]),
    leftBehind: await check(shop),
    doubled: await check([shop, subscriber("post")]),
  };
  assert.deepEqual(results, { unrelated: [0], keyed: [0], leftBehind: [0], doubled: [1] });
});

test("a check of a registered service passes if only another application has work", async (t) => {
  const { run, text, serveCode } = await setUp(t, service("shop", { idle }));
  const urlOf = async (name: string) => (await serveCode([service(name, { idle })])).url;
  await text("deployments", "register", await urlOf("other"));
  await text("send", "other/idle", "--delay", "1d");
  assert.equal((await run("check", await urlOf("shop"))).code, 0);
  assert.equal((await run("check", await urlOf("unknown"))).code, 1);
});

test("an invocation moves to code with an added state read and an added optional field", async (t) => {
  const order = (fields: object, names: string[]): Json => {
    const state = { cart: z.object({ at: z.date(), ...fields }), outdated: z.string() };
    return workflow("order", { state, versioning: "newest", inactivityTimeout: 0 }, async (ctx: Json) => {
      for (const name of ["cart", "outdated", "undeclared"]) ctx.state.set(name, { at: new Date(0) });
      await ctx.sleep("1d");
      for (const name of [...names, "cart", "outdated"]) await ctx.state.get(name);
      await ctx.run("ship", idle);
    });
  };
  const [first, second] = [order({}, []), order({ note: z.string().optional() }, ["coupon"])];
  const { server, client, check, serveCode } = await setUp(t, first);
  const { invocationId } = await client.send(first, "a");
  const row = () => server.engine.tables.invocations.get(invocationId);
  await until(() => row().status === "suspended");
  assert.deepEqual([await check(first), await check(second)], [[0], [0]]);
  const { deployment } = await client.admin.deployments.register({ url: (await serveCode([second])).url });
  await until(() => row().deployment === deployment.id);
});

test("the timeout of a finished wait can change", async (t) => {
  const paid = event("paid");
  const waits = {
    event: (ctx, timeout) =>
      [ctx.emit(paid, 1, { key: ctx.key }), ctx.waitFor(paid, ctx.key, { timeout })][1],
    signal: (ctx, timeout) => ctx.signal("paid", { timeout }),
    promise: (ctx, timeout) => [ctx.promise("paid").resolve(1), ctx.promise("paid").get({ timeout })][1],
    race: (ctx, timeout) => ctx.race([ctx.signal("paid"), ctx.sleep(timeout)]),
    nativeRace: (ctx, timeout) => Promise.race([ctx.signal("paid"), ctx.sleep(timeout)]),
  };
  const laterWaits = {
    sleep: (ctx) => ctx.sleep("30d"),
    namedSleep: (ctx) => ctx.sleep("30d", "returns"),
    signal: (ctx) => ctx.signal("delivered"),
  };
  const reached = new Set<string>();
  const order = (timeout: string): Json =>
    workflow("order", { inactivityTimeout: 0, promises: { paid: z.number() } }, async (ctx) => {
      const [first, later] = ctx.key.split(" ");
      await waits[first](ctx, timeout);
      reached.add(ctx.key);
      await laterWaits[later](ctx);
      await ctx.run("survey", idle);
    });
  const { server, client, check } = await setUp(t, order("3d"));
  const keys = Object.keys(waits).flatMap((first) =>
    Object.keys(laterWaits).map((later) => `${first} ${later}`),
  );
  // Nothing records the end of Promise.race until the next command.
  for (const key of keys.filter((each) => each !== "nativeRace signal")) {
    const { invocationId: id } = await client.send(order("3d"), key);
    const isSuspended = () => server.engine.tables.invocations.get(id).status === "suspended";
    await until(isSuspended);
    await server.engine.propose({ kind: "signal", id, name: "paid", result: { kind: "void" }, cause: "" });
    await until(() => reached.has(key) && isSuspended());
  }
  assert.deepEqual(await check(order("2d")), [0]);
});
