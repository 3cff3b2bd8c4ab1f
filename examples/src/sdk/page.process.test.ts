// Runs the programs in this directory, parts of which the manual shows as examples. A test near the end checks that the
// examples still match the programs, and that the earlier tests have run all of their code.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { test, type TestContext } from "node:test";

import { service, workflow } from "@holdfast/sdk/v1";
import { loadConfig, startServer } from "@holdfast/server";
import { createTestEngine, type TestEngineOptions } from "@holdfast/server/testing";
import { TemporaryDirectory } from "@holdfast/testkit";

import { audits } from "./about.ts";
import { invoices, sales, shop } from "./calls.ts";
import { newsletters, rentals } from "./cancelling.ts";
import { subscription } from "./changing.ts";
import { fillCart } from "./client.ts";
import { cart, mail, signup } from "./definitions.ts";
import { copyOnce, openWithConsole } from "./embedded.ts";
import { baskets, stocks } from "./errors.ts";
import { accounting, fulfillment, receipts, reminders, tills } from "./events.ts";
import { quietBuild, readFailingBuild } from "./failing-build.ts";
import { database, domains, sites } from "./fencing.ts";
import { bank, certificates, compiler, ledger, mirrors, s3, smtp, stock, warehouse } from "./outside.ts";
import { checkout } from "./replay.ts";
import { labels } from "./schemas.ts";
import { counter } from "./state.ts";
import { cards, files, orders, payments } from "./steps.ts";
import { downloads } from "./stopping.ts";
import { build, readBuild, room } from "./streams.ts";
import { books } from "./tenants.ts";
import { timed } from "./timed.ts";
import { approvals, playlists, trials } from "./waits.ts";

const coverage = new Session();
coverage.connect();
await coverage.post("Profiler.enable");
await coverage.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

const PAGES = [
  "concepts/durable-execution.md",
  "concepts/idempotency.md",
  "concepts/services.md",
  "guides/calls.md",
  "guides/cancellation.md",
  "guides/compensation.md",
  "guides/embedding.md",
  "guides/error-handling.md",
  "guides/events.md",
  "guides/fencing-tokens.md",
  "guides/schemas.md",
  "guides/state.md",
  "guides/steps.md",
  "guides/streams.md",
  "guides/testing.md",
  "guides/timers-and-signals.md",
  "reference/client.md",
  "reference/sdk.md",
];

/** The manual imports from the published package. The programs import from the workspaces. */
const PUBLIC_NAMES: Readonly<Record<string, string>> = {
  "@holdfast/sdk/v1": "holdfast/v1",
  "@holdfast/client": "holdfast/client",
  "@holdfast/server": "holdfast/server",
  "@holdfast/server/testing": "holdfast/testing",
};

const readPage = (path: string) => readFileSync(new URL(`../../../docs/${path}`, import.meta.url), "utf8");
const order = { id: "o1", item: "lamp", cents: 4_200 };

/** Replaces methods of an external system for the duration of one test. */
function replace<System extends object>(t: TestContext, system: System, methods: Partial<System>): void {
  const before = { ...system };
  Object.assign(system, methods);
  t.after(() => Object.assign(system, before));
}

const open = (services: TestEngineOptions["services"], log: TestEngineOptions["log"] = () => {}) =>
  createTestEngine({ services, log });

test("definitions", async (t) => {
  await using engine = await open([mail, cart, signup]);
  const sent: string[] = [];
  replace(t, smtp, { send: async (to, text) => void sent.push(`${to}: ${text}`) });
  await engine.call(mail.send, { to: "ada@example.com", text: " Hello. " });
  assert.deepEqual(sent, ["ada@example.com: Hello."]);

  await engine.call(cart.add, "ada", "socks");
  await engine.call(cart.add, "ada", "lamp");
  assert.equal(await engine.call(cart.add, "ada", "lamp"), 2);
  assert.deepEqual(await engine.call(cart.items, "ada"), ["lamp", "socks"]);
  await engine.call(cart.remove, "ada", "socks");
  assert.deepEqual(await engine.call(cart.items, "ada"), ["lamp"]);
  await engine.call(cart.empty, "ada");
  assert.deepEqual(await engine.call(cart.items, "ada"), []);
});

test("a workflow and its promise", async () => {
  await using engine = await open([mail, signup]);
  const ada = await engine.send(signup, { email: "ada@example.com" });
  assert.deepEqual(await engine.call(signup.handlers.status, "ada@example.com"), {
    ok: false,
    reason: "pending",
  });
  assert.equal((await engine.call(signup.handlers.confirm, "ada@example.com", "Ada")).first, true);
  assert.equal(await ada.attach(), "Welcome, Ada");
  assert.equal(await engine.call(signup.handlers.name, "ada@example.com"), "Ada");

  const kim = await engine.send(signup, { email: "kim@example.com" });
  await engine.call(signup.handlers.decline, "kim@example.com", "not me");
  assert.equal(await kim.attach(), "not me");

  const lee = await engine.send(signup, { email: "lee@example.com" });
  await engine.advance("2d");
  assert.equal(await lee.attach(), "no response");
});

test("a step is retried with the same idempotency key", async (t) => {
  await using engine = await open([payments]);
  const keys: string[] = [];
  replace(t, bank, {
    charge: async (_order, { idempotencyKey }) => {
      keys.push(idempotencyKey);
      if (keys.length < 3) throw new Error("503");
      return { receipt: "r1", at: new Date(0) };
    },
  });
  const payment = await engine.send(payments.charge, order);
  await engine.advance("1s");
  assert.deepEqual(await payment.attach(), { receipt: "r1", at: new Date(0) });
  assert.deepEqual([keys.length, new Set(keys).size], [3, 1]);
});

test("the reservation is released when the order fails", async (t) => {
  await using engine = await open([orders, cards]);
  const reserved = new Set<string>();
  replace(t, stock, {
    reserve: async (_item, reservation) => void reserved.add(reservation),
    release: async (reservation) => void reserved.delete(reservation),
  });
  await engine.send(orders.place, order);
  await engine.advance("1h");
  assert.equal(reserved.size, 1);
  const charged = new Set<string>();
  replace(t, bank, {
    charge: async (_order, { idempotencyKey }) => {
      charged.add(idempotencyKey);
      throw new Error("no response");
    },
    cancelCharge: async (key) => void charged.delete(key),
  });
  const second = await engine.send(orders.place, order);
  await engine.settle();
  assert.deepEqual([reserved.size, charged.size], [2, 1]);
  await second.cancel();
  await engine.advance("10s");
  await assert.rejects(second.attach(), { cancelReason: "request" });
  assert.equal(charged.size, 0);
  assert.equal(reserved.size, 1);
});

test("a cancelled order is refunded or shipped, but not both", async (t) => {
  await using engine = await open([orders, cards]);
  const [refund, ship] = [t.mock.method(bank, "refund"), t.mock.method(stock, "ship")];
  const counts = () => [refund.mock.callCount(), ship.mock.callCount()];
  const early = await engine.send(orders.place, order);
  await engine.advance("10m");
  await early.cancel();
  await engine.advance("1h");
  assert.deepEqual(counts(), [1, 0]);
  const late = await engine.send(orders.place, order);
  ship.mock.mockImplementation(() => late.cancel());
  await engine.advance("1h");
  await assert.doesNotReject(late.attach());
  assert.deepEqual(counts(), [1, 1]);
});

test("concurrent steps", async (t) => {
  await using engine = await open([files]);
  assert.deepEqual(await engine.call(files.readAll, ["a", "b"]), ["a of eu", "b of eu"]);
  replace(t, mirrors, {
    read: async (mirror, file) => {
      if (mirror === "eu") throw new Error("unavailable");
      return `${file} of ${mirror}`;
    },
  });
  assert.equal(await engine.call(files.readFirst, "a"), "a of us");
});

test("cleanup follows a race and a cancellation", async (t) => {
  await using engine = await open([downloads]);
  const release = t.mock.method(stock, "release");
  assert.equal(await engine.call(downloads.read, "a"), "a of eu");

  replace(t, mirrors, { read: () => new Promise(() => {}) });
  const [slow, cancelled] = [await engine.send(downloads.read, "b"), await engine.send(downloads.read, "c")];
  await engine.advance("1s");
  await cancelled.cancel();
  await engine.advance("11m");
  assert.equal(await slow.attach(), "too slow");
  await assert.rejects(cancelled.attach(), { cancelReason: "request", abandonedSteps: ["read"] });
  assert.equal(release.mock.callCount(), 3);
});

test("sleeps and signals", async () => {
  await using engine = await open([trials, playlists]);
  const endsAt = new Date(engine.clock.now() + 8 * 86_400_000);
  const trial = await engine.send(trials.start, endsAt);
  await engine.advance("8d");
  await trial.attach();
  assert.equal(engine.clock.now(), endsAt.getTime());

  const playing = await engine.send(playlists.play);
  const player = playing.invocationId;
  for (const song of ["a", "b", "c"]) await engine.call(playlists.enqueue, { player, song });
  await engine.call(playlists.stop, player);
  assert.deepEqual(await playing.attach(), ["a", "b", "c"]);

  const listening = await engine.send(playlists.listen);
  await engine.call(playlists.enqueue, { player: listening.invocationId, song: "d" });
  assert.equal(await listening.attach(), "d");
  const unanswered = await engine.send(playlists.listen);
  await engine.advance("1h");
  assert.equal(await unanswered.attach(), "timeout");
});

test("awakeables", async (t) => {
  await using engine = await open([approvals]);
  const ids: string[] = [];
  replace(t, smtp, { send: async (_to, text) => void ids.push(text.split(" ").at(-1) ?? "") });
  const ask = async (): Promise<{ id: string; outcome: Promise<string> }> => {
    const asking = await engine.send(approvals.ask, "a lamp");
    await engine.settle();
    return { id: ids.at(-1) ?? "", outcome: asking.attach() };
  };
  const approved = await ask();
  await engine.call(approvals.approve, approved.id);
  assert.equal(await approved.outcome, "approved by kim");
  const rejected = await ask();
  const failure = assert.rejects(rejected.outcome, /too expensive/);
  await engine.call(approvals.reject, rejected.id);
  await failure;
  const { outcome } = await ask();
  await engine.advance("1d");
  assert.equal(await outcome, "no response");
});

test("calls and sends", async (t) => {
  const visits = service("visits", {
    visit: async (ctx, invocationId: string) => ctx.sendSignal(invocationId, "visit"),
  });
  await using engine = await open([shop, payments, mail, signup, playlists, visits]);
  assert.match((await engine.call(shop.buy, order)).receipt, /^o1/);

  const sent: string[] = [];
  replace(t, smtp, { send: async (to) => void sent.push(to) });
  const reminding = await engine.send(shop.remind, "ada@example.com");
  await engine.advance("24h");
  await reminding.attach();
  assert.deepEqual(sent, []);
  await engine.advance("1h");
  assert.deepEqual(sent, ["ada@example.com"]);
  const visited = await engine.send(shop.remind, "kim@example.com");
  await engine.call(visits.visit, visited.invocationId);
  await engine.advance("3d");
  assert.deepEqual(sent, ["ada@example.com"]);

  await engine.send(signup, { email: "ada@example.com" });
  const greeting = await engine.send(shop.greet, "ada@example.com");
  await engine.settle();
  await engine.call(signup.handlers.confirm, "ada@example.com", "Ada");
  assert.equal(await greeting.attach(), "Welcome, Ada");
  assert.equal(await engine.call(shop.greet, "ada@example.com"), "Welcome, Ada");

  const playing = await engine.send(playlists.play);
  const cancelled = assert.rejects(playing.attach(), { status: 409 });
  await engine.call(shop.stop, playing.invocationId);
  await cancelled;
});

test("a call through a declaration reaches the service that has its name", async () => {
  const implementation = service("invoices", {
    create: async (_ctx, sale: { order: string; cents: number }) => `${sale.order}: ${sale.cents}`,
  });
  await using engine = await open([sales, implementation]);
  assert.equal(await engine.call(sales.close, "o1"), "o1: 4200");
  await using mistaken = await open([sales, invoices]);
  await assert.rejects(mistaken.call(sales.close, "o1"), /only a declaration/);
});

test("invocation information, time and random values", async () => {
  const logged: unknown[] = [];
  await using engine = await open([audits], ({ message, fields }) => void logged.push([message, fields]));
  const headers = { "x-request-id": "r7" };
  const { id, isSample, at } = await engine.call(audits.start, undefined, { headers });
  assert.match(id, /^[0-9a-f-]{36}$/);
  assert.equal(typeof isSample, "boolean");
  assert.equal(at.getTime(), engine.clock.now());
  assert.deepEqual(logged, [["audit started", { request: "r7", attempt: 1 }]]);
});

test("errors", async (t) => {
  await using engine = await open([stocks, baskets]);
  const responses = [
    new Response("", { status: 404 }),
    new Response("", { status: 429, headers: { "retry-after": "30" } }),
    new Response("shelf 7"),
    new Response("", { status: 404 }),
    new Response("", { status: 401 }),
  ];
  replace(t, warehouse, { take: async () => responses.shift() ?? assert.fail("too many requests") });
  const taking = await engine.send(baskets.takeFirstAvailable, ["lamp", "socks"]);
  await engine.advance("29s");
  assert.equal(responses.length, 3);
  await engine.advance("1s");
  assert.equal(await taking.attach(), "shelf 7");
  assert.equal(await engine.call(baskets.takeFirstAvailable, ["lamp"]), "nothing");
  const { invocationId } = await engine.send(stocks.take, "socks");
  await engine.advance("1h");
  assert.equal(engine.engine.tables.invocations.get(invocationId)?.status, "paused");
  responses.push(new Response("oops", { status: 500 }), new Response("shelf 8"));
  const retried = await engine.send(stocks.take, "lamp");
  await engine.advance("1s");
  assert.equal(await retried.attach(), "shelf 8");
  replace(t, warehouse, { take: () => new Promise(() => {}) });
  const cancelled = await engine.send(baskets.takeFirstAvailable, ["lamp"]);
  await engine.settle();
  await cancelled.cancel();
  await assert.rejects(cancelled.attach(), { status: 409 });
});

test("a handler's asynchronous context", async () => {
  await using engine = await open([books]);
  const closing = await Promise.all(["ada", "kim"].map((name) => engine.send(books.close, name)));
  await engine.advance("6h");
  const written = await Promise.all(closing.map((one) => one.attach()));
  assert.deepEqual(written, ["written for ada", "written for kim"]);
});

test("a wrapper for ctx.run", async () => {
  const logged: string[] = [];
  const sums = service("sums", { add: (ctx, a: number) => timed(ctx, "add", async () => a + 1) });
  await using engine = await open([sums], ({ message }) => void logged.push(message));
  assert.equal(await engine.call(sums.add, 1), 2);
  assert.deepEqual(logged, ["add"]);
});

/** Blocks the first caller of `pass` until `release` is called. */
function blockFirst(): { readonly pass: () => Promise<void>; readonly release: () => void } {
  const { promise, resolve } = Promise.withResolvers<void>();
  let isFirst = true;
  const pass = async (): Promise<void> => {
    if (!isFirst) return;
    isFirst = false;
    await promise;
  };
  return { pass, release: resolve };
}

const targetOf = (name: string) =>
  database.prepare("SELECT target FROM domains WHERE name = ?").get(name)?.["target"];

test("a database rejects the write of an abandoned execution", async (t) => {
  const { pass, release } = blockFirst();
  replace(t, certificates, { issue: pass });
  let engine = await open([domains]);
  await engine.send(domains.point, "www", { from: "a", to: "b" });
  await engine.settle();
  engine = await engine.restart(); // The handler process survives, so the step keeps running.
  const next = await engine.send(domains.point, "www", { from: "b", to: "c" });
  await engine.advance("1m");
  await next.attach();
  release();
  await engine.settle();
  assert.equal(targetOf("www"), "c");
  await engine.close();
});

test("an undo writes after the step that it reverses", async (t) => {
  const { pass, release } = blockFirst();
  replace(t, certificates, { issue: pass });
  await using engine = await open([domains]);
  const pointing = await engine.send(domains.point, "shop", { from: "a", to: "b" });
  const cancelled = assert.rejects(pointing.attach(), { status: 409 });
  await engine.settle();
  await pointing.cancel();
  release();
  await cancelled;
  assert.equal(targetOf("shop"), "a");
});

/** One object in S3, with conditional writes. Its ETag depends only on the content. */
function bucket(beforeRequest: (method: string) => Promise<void>) {
  const object: { content: string | undefined } = { content: undefined };
  const etag = () =>
    `"${createHash("md5")
      .update(object.content ?? "")
      .digest("hex")}"`;
  const respond = async (...given: Parameters<typeof fetch>): Promise<Response> => {
    const { method, headers, body } = new Request(...given);
    await beforeRequest(method);
    const exists = object.content !== undefined;
    if (method === "GET")
      return exists
        ? new Response(object.content, { headers: { etag: etag() } })
        : new Response("", { status: 404 });
    const isExpected = exists ? headers.get("if-match") === etag() : headers.get("if-none-match") === "*";
    if (!isExpected) return new Response("", { status: 412 });
    object.content = await new Response(body).text();
    return new Response("");
  };
  return { object, fetch: respond };
}

for (const held of ["GET", "PUT"]) {
  test(`S3 rejects the write of an execution that was abandoned before its ${held}`, async (t) => {
    const { pass, release } = blockFirst();
    let hasStarted = false;
    const { object, fetch } = bucket(async (method) => (hasStarted && method === held ? pass() : undefined));
    replace(t, s3, { fetch });
    let engine = await open([sites]);
    await engine.call(sites.release, "www", "v1");
    hasStarted = true;
    await engine.send(sites.release, "www", "v2");
    await engine.settle();
    engine = await engine.restart();
    // This restores the earlier version. Without the token in the content, the ETag would be the same as before.
    const next = await engine.send(sites.release, "www", "v1");
    await engine.advance("1m");
    await next.attach();
    release();
    await engine.settle();
    assert.match(object.content ?? "", /"v1"/);
    await engine.close();
  });
}

test("an embedded engine does not repeat a workflow after a restart", async (t) => {
  using folder = new TemporaryDirectory();
  let reads = 0;
  replace(t, mirrors, { read: async () => `read ${++reads} times` });
  assert.equal(await copyOnce(folder.path, "notes"), 12);
  assert.equal(await copyOnce(folder.path, "notes"), 12);
  assert.equal(reads, 1);
});

test("a change inside a handler", async () => {
  const untaxed = workflow("subscription", async (ctx) => {
    await ctx.run("charge", () => 100);
    await ctx.sleep("30d");
  });
  const before = await open([untaxed]);
  await before.workflow(untaxed, "ada").submit();
  await before.settle();
  await using engine = await before.restart([subscription]);
  await engine.workflow(subscription, "bo").submit();
  const totals = Promise.all(["ada", "bo"].map((key) => engine.workflow(subscription, key).attach()));
  await engine.advance("30d");
  assert.deepEqual(await totals, [100, 119]);
});

test("a loop that ignores errors stops at a cancellation", async (t) => {
  await using engine = await open([newsletters]);
  const sent: string[] = [];
  const stuck = Promise.withResolvers<void>();
  replace(t, smtp, {
    send: async (to) => {
      sent.push(to);
      if (to !== "bo") return;
      stuck.resolve();
      await new Promise(() => {});
    },
  });
  const sending = await engine.send(newsletters.send, ["ada", "bo", "kim"]);
  await stuck.promise;
  await sending.cancel();
  await engine.advance("10s"); // The step ignores its signal, so the invocation ends after its stopTimeout.
  await assert.rejects(sending.attach(), { status: 409 });
  assert.deepEqual(sent, ["ada", "bo"]);
});

test("a handler with steps and a timer", async () => {
  await using engine = await open([checkout]);
  const handle = await engine.send(checkout.complete, order);
  await engine.advance("3d");
  assert.match(await handle.attach(), /^o1/);
});

test("a handler cleans up after a cancellation", async (t) => {
  await using engine = await open([rentals]);
  const sent: string[] = [];
  replace(t, smtp, { send: async (to) => void sent.push(to) });
  const completed = await engine.send(rentals.rent, "kim");
  await engine.advance("30d");
  await completed.attach();
  const cancelled = await engine.send(rentals.rent, "ada");
  await engine.settle();
  await cancelled.cancel();
  await assert.rejects(cancelled.attach(), { status: 409 });
  assert.deepEqual(sent, ["ada"]);
});

test("typed state", async () => {
  await using engine = await open([counter]);
  await engine.call(counter.add, "visits", 2);
  assert.equal(await engine.call(counter.add, "visits", 3), 5);
  await engine.call(counter.reset, "visits");
  assert.equal(await engine.call(counter.read, "visits"), undefined);
});

test("schemas convert and reject input", async () => {
  await using engine = await open([labels]);
  assert.equal(await engine.call(labels.format, { name: " lamp " }), "1 x lamp");
  await assert.rejects(engine.call(labels.format, { name: "lamp", quantity: 0 }), { status: 400 });
});

test("an embedded engine serves the console", async (t) => {
  using directory = new TemporaryDirectory();
  t.mock.method(console, "log", () => {});
  await using engine = await openWithConsole(directory.path, 0);
  assert.match(engine.consoleUrl ?? "", /^http:\/\/127\.0\.0\.1:\d+/);
});

test("a client calls handlers over HTTP", async () => {
  using directory = new TemporaryDirectory();
  const config = loadConfig({ arguments: { data: directory.path, "ingress.port": 0, "admin.port": 0 } });
  const server = await startServer({ config, services: [cart], onLog: () => {} });
  try {
    assert.deepEqual(await fillCart(server.ingressUrl), ["lamp", "socks"]);
  } finally {
    await server.close();
  }
});

/** Returns the imports of a program or an example as "package: name", with the public package names. */
function importsOf(code: string): string[] {
  return [...code.matchAll(/^import (?:type )?\{?([^}"]+?)\}? from "(.+)";$/gm)].flatMap(
    ([, names = "", from = ""]) =>
      names.split(",").map((name) => `${PUBLIC_NAMES[from] ?? from}: ${name.trim()}`),
  );
}

test("a reader keeps the lines of a failed build step only in a stream with keepFailed", async (t) => {
  await using engine = await open([build, quietBuild, room]);
  assert.deepEqual(await readFailingBuild(t, engine, quietBuild), ["execution 2"]);
  const kept = ["Building abc", "execution 1", "[this attempt failed]", "execution 2"];
  assert.deepEqual(await readFailingBuild(t, engine, build), kept);

  replace(t, compiler, {
    async *run() {
      for (let count = 0; count < 35; count++) yield await Promise.resolve("x".repeat(1_000_000));
    },
  });
  const large = await engine.send(build, "b2", "abc");
  await engine.advance("1s");
  assert.equal((await readBuild(engine, "b2", large.invocationId))[0], "[earlier lines were removed]");

  await engine.call(room.post, "lobby", "hello");
  assert.deepEqual(await engine.call(room.post, "lobby", "again"), ["hello", "again"]);
});

test("an event reaches a subscriber, a batch and a waiting workflow once", async (t) => {
  await using engine = await open([receipts, tills, fulfillment, accounting]);
  const [send, insert] = [t.mock.method(smtp, "send"), t.mock.method(ledger, "insert")];
  const runs = [await engine.send(fulfillment, "o1"), await engine.send(fulfillment, "unpaid")];
  for (const key of ["o1", "o1", "o2"]) await engine.call(tills.pay, key);
  await engine.advance("3d");
  assert.deepEqual(await Promise.all(runs.map((run) => run.attach())), ["shipped", "expired"]);
  assert.equal(send.mock.callCount(), 2);
  assert.deepEqual(
    insert.mock.calls.map((call) => call.arguments[0]?.length),
    [2],
  );
});

test("a payment cancels the reminder of its order", async (t) => {
  await using engine = await open([tills, reminders]);
  const send = t.mock.method(smtp, "send");
  for (const group of ["o1", "o2"])
    await engine.send(reminders.remind, `${group}@example.com`, { delay: "1d", group });
  await engine.call(tills.pay, "o1");
  await engine.advance("2d");
  const recipients = send.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(recipients, ["o2@example.com"]);
});

test("every example in the manual is part of a program, and all of its code has run", async () => {
  const { result: scripts } = await coverage.post("Profiler.takePreciseCoverage");
  const programs = scripts
    .filter(({ url }) => url.startsWith(new URL(".", import.meta.url).href))
    .map(({ url, functions }) => ({ text: readFileSync(new URL(url), "utf8"), functions }));
  // The examples of the testing guide are tests, which the test runner runs in a separate process.
  programs.push({
    text: readFileSync(new URL("testing.process.test.ts", import.meta.url), "utf8"),
    functions: [],
  });
  for (const page of PAGES) {
    const examples = [...readPage(page).matchAll(/^```ts\n(.+?)^```$/gms)].map(
      ([, example]) => example ?? "",
    );
    assert.ok(examples.length > 0, `${page} has no examples`);
    for (const example of examples) {
      const block = example.replace(/^(?:import .+\n+)+/, "");
      const program = programs.find(({ text }) => text.includes(block));
      assert.ok(program, `This example in ${page} is not part of any program that ran:\n${block}`);
      const imported = importsOf(program.text);
      const unknown = importsOf(example).filter((name) => !imported.includes(name));
      assert.deepEqual(unknown, [], `An example in ${page} has imports that its program lacks`);
      const from = program.text.indexOf(block);
      const neverRun = program.functions
        .flatMap(({ ranges }) => ranges)
        .filter(({ count }) => count === 0)
        .map(({ startOffset, endOffset }) =>
          block.slice(Math.max(0, startOffset - from), Math.max(0, endOffset - from)),
        )
        .filter((code) => /\w/.test(code));
      assert.deepEqual(neverRun, []);
    }
  }
});
