/**
 * Plants a marker in every kind of payload, provokes every error that Holdfast composes from a payload, and searches for the
 * marker. The schemas quote the values that they reject, as valibot and arktype do.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http2";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { event, handler, object, serve, service, TerminalError, workflow } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";
import { z } from "zod";

import { clusterAt } from "../hosts/standalone/testing/kafka-server.ts";
import { FakeBroker } from "../ingress/kafka/testing/fake-broker.ts";
import { LeakSearch, MARKER, NUMBER_MARKER } from "./testing/leak-search.ts";

const UNSAFE_INTEGER = `${NUMBER_MARKER}5318643`;

function schemaOf(validate) {
  return { "~standard": { version: 1, vendor: "test", validate } } as const;
}
const rejecting = schemaOf((value) => ({ issues: [{ message: `received ${JSON.stringify(value)}` }] }));

const parsing = z.string().transform((text) => JSON.parse(text));
const throwing = (value: unknown) => Promise.reject(value);

let attempts = 0;
let failedId = "";
/** Issues a command with another value in each attempt. */
function mismatching(issue, options = {}) {
  return handler(options, async (ctx, marker: string) => {
    await issue(ctx, `${marker}${attempts++}`);
    await ctx.run("flush", () => 1);
    throw new Error("replay now");
  });
}

/** The message that SDKs up to 0.6.0 sent, and that servers have stored. */
function oldMismatch(value: string): string {
  return (
    "The code of shop/old no longer matches the journal of inv_1, at command 1.\n  recorded: call shop/echo\n" +
    `  now:      call shop/echo\n  difference in parameter: recorded {\n"note": "${value}"}, now "${value}2"\n` +
    "Recorded on deployment dp_1, running on dp_1."
  );
}

const placed = event("placed", { schema: rejecting });

const shop = service("shop", {
  echo: async (_ctx, value) => value,
  strict: handler({ input: rejecting }, async () => {}),
  typed: handler({ input: z.object({ amount: z.number().max(10) }) }, async () => {}),
  nightly: handler({ input: rejecting, schedule: { cron: "@yearly", input: MARKER } }, async () => {}),
  subscriber: handler({ on: placed }, async () => {}),
  batch: handler({ on: placed, batch: { size: 2, within: "1h" } }, async () => {}),
  emit: async (ctx, marker) => ctx.emit(placed, marker),
  parameter: mismatching((ctx, value) => ctx.call(shop.echo, value)),
  header: mismatching((ctx, value) => ctx.call(shop.echo, 1, { headers: { "x-note": value } })),
  killed: mismatching((ctx, value) => ctx.call(shop.echo, value), { retry: { whenExhausted: "kill" } }),
  callKilled: async (ctx, marker) => ctx.call(shop.killed, marker),
  callStrict: async (ctx, marker) => ctx.call(shop.strict, marker),
  wrapped: async (ctx, marker) =>
    ctx.call(shop.strict, marker).catch((cause) => {
      throw new TerminalError("the order failed", { cause, data: marker });
    }),
  output: handler({ output: rejecting }, async (_ctx, marker) => marker),
  stepOutput: async (ctx, marker) => ctx.run("load", () => marker, { output: rejecting }),
  unstorable: async (ctx, marker) => ctx.run("load", () => ({ [marker]: () => {} })),
  unstorableField: async (ctx) => ctx.run("load", () => ({ [`id${NUMBER_MARKER}`]: () => {} })),
  unstorableEntry: async (ctx, marker) => ctx.run("load", () => new Map([[marker, { [marker]: () => {} }]])),
  unstorableLong: async (ctx, marker) => ctx.run("load", () => ({ [marker.repeat(100)]: () => {} })),
  parsedInput: handler({ input: parsing }, async () => {}),
  parsedOutput: handler({ output: parsing }, async (_ctx, marker) => marker),
  parsedStep: async (ctx, marker) => ctx.run("load", () => marker, { output: parsing }),
  thrownObject: async (ctx, card) => ctx.run("load", () => throwing({ card })),
  thrownArray: async (_ctx, card) => throwing([card]),
  exhausted: async (ctx, card) => ctx.run("load", () => throwing({ card }), { retry: { attempts: 2 } }),
  objectCause: async (ctx, card) => ctx.run("load", () => throwing(new Error("failed", { cause: { card } }))),
  sleepUntil: async (ctx, marker) => ctx.sleepUntil(marker),
  sleep: async (ctx, marker) => ctx.sleep(marker),
  options: async (ctx, marker) => ctx.run("load", () => 1, marker),
  awakeableId: async (ctx, marker) => ctx.resolveAwakeable(marker, 1),
  awakeable: async (ctx, marker) => {
    const { id, promise } = ctx.awakeable(rejecting);
    ctx.resolveAwakeable(id, marker);
    return promise;
  },
  old: async (_ctx, marker) => {
    throw new Error(oldMismatch(marker));
  },
  oldKilled: async (ctx, marker) => {
    failedId = ctx.invocationId;
    throw new TerminalError(oldMismatch(marker), { status: 570 });
  },
  lateSignal: async (ctx, marker) => (ctx.sendSignal(failedId, "note", marker), throwing([marker])),
});
const cart = object("cart", {
  state: mismatching((ctx, value) => ctx.state.set("note", value)),
  list: mismatching((ctx, value) => ctx.state.list("notes").append(value)),
});
const approval = workflow("approval", { promises: { decision: rejecting } }, async (ctx, marker) =>
  ctx.promise("decision").resolve(marker),
);

const foreign = restate.service({
  name: "foreign",
  handlers: {
    echo: async (_ctx, value) => value,
    mismatch: async (ctx, marker) => {
      await ctx.serviceClient(foreign).echo(`${marker}${attempts++}`);
      throw new Error("replay now");
    },
    strict: restate.handlers.handler({ input: restate.serde.schema(rejecting) }, async () => {}),
  },
});

async function serveRestate(t): Promise<string> {
  const server = createServer(restate.createEndpointHandler({ services: [foreign], logger: () => {} }));
  server.on("session", (session) => t.after(() => session.destroy()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

test("no error takes a payload to a log, an alert, a trace or a viewer", async (t) => {
  const folder = new TemporaryDirectory();
  const broker = await FakeBroker.start(t, 1);
  const search = await LeakSearch.start(t, {
    ...clusterAt(broker),
    "outbox.url": `sqlite:${folder.file("outbox.db")}`,
    "outbox.interval": "20ms",
  });
  t.after(() => folder[Symbol.dispose]());
  const log: string[] = [];
  const endpoint = await serve({
    services: [shop, cart, approval],
    port: 0,
    log: (entry) => log.push(JSON.stringify(entry)),
  });
  t.after(() => endpoint.close());
  await search.admin("POST /deployments", { url: endpoint.url });
  await search.admin("POST /deployments", { url: await serveRestate(t) });

  // The errors of handlers
  const handlers =
    "parameter callStrict strict header callKilled wrapped output stepOutput unstorable awakeable old oldKilled " +
    "unstorableField unstorableEntry unstorableLong parsedInput parsedOutput parsedStep thrownObject thrownArray exhausted " +
    "objectCause sleepUntil sleep options awakeableId lateSignal";
  for (const name of handlers.split(" ")) await search.provoke(`/shop/${name}`);
  for (const path of [
    "/cart/ada/state",
    "/cart/bob/list",
    "/approval/a1/run",
    "/foreign/strict",
    "/foreign/mismatch",
  ])
    await search.provoke(path);
  await search.ingress("/cart/ada/state/send", JSON.stringify(MARKER));

  // The errors of the ingress. The sender still receives the details.
  const invalid = [`{"amount":${NUMBER_MARKER}}`, `{"amount":${UNSAFE_INTEGER}}`, `{"a":${MARKER}}`];
  assert.match(await search.ingress("/shop/typed", invalid[0]), new RegExp(NUMBER_MARKER));
  for (const body of invalid) await search.ingress("/shop/typed", body);
  await search.ingress("/shop/echo", UNSAFE_INTEGER);

  // Events, schedules, Kafka and the outbox
  for (const marker of [MARKER, `${MARKER}2`]) await search.ingress("/shop/emit", JSON.stringify(marker));
  await search.admin("POST /schedules/shop%2Fnightly/run", {});
  for (const value of invalid.toReversed()) broker.produce(0, { value });
  const options = { "auto.offset.reset": "earliest" };
  const subscription = await search.admin("POST /subscriptions", {
    source: "kafka://main/orders",
    sink: "service://shop/typed",
    options,
  });
  using database = new DatabaseSync(folder.file("outbox.db"), { timeout: 10_000 });
  await until(
    () => database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'holdfast_outbox'").get(),
    "the outbox",
  );
  for (const input of invalid)
    database.prepare("INSERT INTO holdfast_outbox (handler, input) VALUES ('shop/typed', ?)").run(input);
  await until(
    () => database.prepare("SELECT 1 FROM holdfast_outbox WHERE error <> ''").all().length === 3,
    "the rejections",
  );
  for (const [name, count] of Object.entries({ subscriber: 2, batch: 2, nightly: 1, typed: 3 })) {
    await search.untilFailed(name, count);
  }
  await search.untilReported("shop/parameter", "shop/callStrict", "foreign/mismatch");

  // The actions of operators, which the audit log records
  await search.admin("PUT /services/cart/state/eve", { entries: { note: MARKER } });
  await search.request("admin", "POST /services/shop/handlers/typed/send", { amount: Number(NUMBER_MARKER) });
  const job = await search.admin("POST /invocations/bulk", {
    action: "restart",
    filter: { service: "shop", handler: "typed" },
    patch: { amount: Number(NUMBER_MARKER), note: MARKER },
  });
  await until(
    async () => (await search.admin(`GET /invocations/bulk/${job.id}`)).finished,
    "the bulk action",
  );

  const keys = ["ada", "bob", "eve", "a1"];
  const leaks = await search.leaks(log.join("\n"), {
    services: ["shop", "cart", "approval"],
    schedules: ["shop/nightly"],
    subscriptions: [subscription.id],
    bulk: [job.id],
    ...Object.fromEntries(["state", "lists", "queue", "promises"].map((segment) => [segment, keys])),
    a1: ["decision"],
  });
  assert.deepEqual(leaks, []);
  assert.match(log.join("\n"), /difference in parameter.*\(details hidden\)/);
  assert.ok((await search.admin(`GET /invocations?failureContains=${MARKER}`)).items.length > 0);
});

test("a viewer receives the stack trace of a failure that quotes no payload", async (t) => {
  const search = await LeakSearch.start(t);
  const bank = service("bank", {
    decline: async () => {
      throw new TerminalError("declined");
    },
    crash: async () => {
      throw new Error("the bank is down");
    },
  });
  const endpoint = await serve({ services: [bank], port: 0, log: () => {} });
  t.after(() => endpoint.close());
  await search.admin("POST /deployments", { url: endpoint.url });
  const view = async (operation, body?) => (await search.request("viewer", operation, body)).json();
  const send = async (name) => JSON.parse(await search.ingress(`/bank/${name}/send`, "null")).invocationId;
  const [declined, crashed] = [await send("decline"), await send("crash")];
  await search.untilFailed("decline", 1);
  await until(() => search.server.engine.tables.invocations.get(crashed)?.status === "paused", "the pause");
  await search.server.engine.checkpoint();

  const { failure } = await view(`GET /invocations/${declined}`);
  assert.match(failure.stacktrace, /payload-leaks/);
  assert.match((await view(`GET /invocations/${crashed}`)).lastFailure.stacktrace, /payload-leaks/);
  const events = await view("POST /query", { query: "SELECT * FROM sys_journal_events" });
  assert.match(JSON.stringify(events), /error_stacktrace.*payload-leaks/);
});
