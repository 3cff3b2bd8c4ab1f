// docs/sdk.md shows parts of the programs beside this file. A test at the end looks whether they are still the same, and whether
// all that is shown has run in the tests before it.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { test, type TestContext } from "node:test";

import { service, workflow } from "@holdfast/sdk";
import { createTestEngine, type TestEngineOptions } from "@holdfast/server/testing";
import { TemporaryDirectory } from "@holdfast/testkit";

import { audits } from "./about.ts";
import { shop } from "./calls.ts";
import { newsletters } from "./cancelling.ts";
import { subscription } from "./changing.ts";
import { cart, mail, signup } from "./definitions.ts";
import { copyOnce } from "./embedded.ts";
import { baskets, stocks } from "./errors.ts";
import { database, domains, sites } from "./fencing.ts";
import { bank, certificates, mirrors, s3, smtp, stock, warehouse } from "./outside.ts";
import { files, orders, payments } from "./steps.ts";
import { books } from "./tenants.ts";
import { timed } from "./timed.ts";
import { approvals, playlists, trials } from "./waits.ts";

const coverage = new Session();
coverage.connect();
await coverage.post("Profiler.enable");
await coverage.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

const page = readFileSync(new URL("../../../docs/sdk.md", import.meta.url), "utf8");
const order = { id: "o1", item: "lamp", cents: 4_200 };

/** Puts functions in the place of those of the outside world, for one test. */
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
  assert.deepEqual(await engine.call(signup.handlers.look, "ada@example.com"), {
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
  assert.equal(await lee.attach(), "no answer");
});

test("a step is tried again with the same idempotency key", async (t) => {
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

test("what was done is undone when the order fails", async (t) => {
  await using engine = await open([orders, payments]);
  const reserved = new Set<string>();
  replace(t, stock, {
    reserve: async (_item, reservation) => void reserved.add(reservation),
    release: async (reservation) => void reserved.delete(reservation),
  });
  await engine.call(orders.place, order);
  assert.equal(reserved.size, 1);
  replace(t, bank, { charge: () => Promise.reject(new Error("no bank")) });
  const outcome = assert.rejects((await engine.send(orders.place, order)).attach(), /failed 5 times/);
  await engine.settle();
  assert.equal(reserved.size, 2);
  await engine.advance("10s");
  await outcome;
  assert.equal(reserved.size, 1);
});

test("steps side by side", async (t) => {
  await using engine = await open([files]);
  assert.deepEqual(await engine.call(files.readAll, ["a", "b"]), ["a of eu", "b of eu"]);
  replace(t, mirrors, {
    read: async (mirror, file) => {
      if (mirror === "eu") throw new Error("away");
      return `${file} of ${mirror}`;
    },
  });
  assert.equal(await engine.call(files.readFirst, "a"), "a of us");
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
  for (const song of ["a", "b", "c"]) await engine.call(playlists.wish, { player, song });
  await engine.call(playlists.stop, player);
  assert.deepEqual(await playing.attach(), ["a", "b", "c"]);

  const listening = await engine.send(playlists.listen);
  await engine.call(playlists.wish, { player: listening.invocationId, song: "d" });
  assert.equal(await listening.attach(), "d");
  const inVain = await engine.send(playlists.listen);
  await engine.advance("1h");
  assert.equal(await inVain.attach(), "timeout");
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
  const refused = await ask();
  const failure = assert.rejects(refused.outcome, /too expensive/);
  await engine.call(approvals.refuse, refused.id);
  await failure;
  const { outcome } = await ask();
  await engine.advance("1d");
  assert.equal(await outcome, "no answer");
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
  const inVain = await engine.send(shop.remind, "kim@example.com");
  await engine.call(visits.visit, inVain.invocationId);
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

test("what a handler knows", async () => {
  const logged: unknown[] = [];
  await using engine = await open([audits], ({ message, fields }) => void logged.push([message, fields]));
  const headers = { "x-request-id": "r7" };
  const { id, isSample, at } = await engine.call(audits.begin, undefined, { headers });
  assert.match(id, /^[0-9a-f-]{36}$/);
  assert.equal(typeof isSample, "boolean");
  assert.equal(at.getTime(), engine.clock.now());
  assert.deepEqual(logged, [["begins", { request: "r7", attempt: 1 }]]);
});

test("errors", async (t) => {
  await using engine = await open([stocks, baskets]);
  const answers = [
    new Response("", { status: 404 }),
    new Response("", { status: 429, headers: { "retry-after": "30" } }),
    new Response("shelf 7"),
    new Response("", { status: 404 }),
    new Response("", { status: 401 }),
  ];
  replace(t, warehouse, { take: async () => answers.shift() ?? assert.fail("asked too often") });
  const taking = await engine.send(baskets.takeEither, ["lamp", "socks"]);
  await engine.advance("29s");
  assert.equal(answers.length, 3);
  await engine.advance("1s");
  assert.equal(await taking.attach(), "shelf 7");
  assert.equal(await engine.call(baskets.takeEither, ["lamp"]), "nothing");
  const { invocationId } = await engine.send(stocks.take, "socks");
  await engine.advance("1h");
  assert.equal(engine.engine.tables.invocations.get(invocationId)?.status, "paused");
  replace(t, warehouse, { take: () => new Promise(() => {}) });
  const cancelled = await engine.send(baskets.takeEither, ["lamp"]);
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

test("a function around ctx.run", async () => {
  const logged: string[] = [];
  const sums = service("sums", { add: (ctx, a: number) => timed(ctx, "add", async () => a + 1) });
  await using engine = await open([sums], ({ message }) => void logged.push(message));
  assert.equal(await engine.call(sums.add, 1), 2);
  assert.deepEqual(logged, ["add"]);
});

/** Holds up the first function that comes by, until `release` is called. */
function holdUpFirst(): { readonly pass: () => Promise<void>; readonly release: () => void } {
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

test("a database refuses what is written by an execution that was given up", async (t) => {
  const { pass, release } = holdUpFirst();
  replace(t, certificates, { issue: pass });
  let engine = await open([domains]);
  await engine.send(domains.point, "www", { from: "a", to: "b" });
  await engine.settle();
  engine = await engine.restart(); // The process of the handlers lives on, and so does the step.
  const next = await engine.send(domains.point, "www", { from: "b", to: "c" });
  await engine.advance("1m");
  await next.attach();
  release();
  await engine.settle();
  assert.equal(targetOf("www"), "c");
  await engine.close();
});

test("an undo writes behind the step that it takes back", async (t) => {
  const { pass, release } = holdUpFirst();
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

/** One object in S3, with conditional writes. Its ETag is that of the content alone. */
function bucket(beforeRequest: (method: string) => Promise<void>) {
  const object: { content: string | undefined } = { content: undefined };
  const etag = () =>
    `"${createHash("md5")
      .update(object.content ?? "")
      .digest("hex")}"`;
  const answer = async (...given: Parameters<typeof fetch>): Promise<Response> => {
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
  return { object, fetch: answer };
}

for (const held of ["GET", "PUT"]) {
  test(`S3 refuses what is written by an execution that was given up before its ${held}`, async (t) => {
    const { pass, release } = holdUpFirst();
    let hasBegun = false;
    const { object, fetch } = bucket(async (method) => (hasBegun && method === held ? pass() : undefined));
    replace(t, s3, { fetch });
    let engine = await open([sites]);
    await engine.call(sites.release, "www", "v1");
    hasBegun = true;
    await engine.send(sites.release, "www", "v2");
    await engine.settle();
    engine = await engine.restart();
    // What stands there then is what stood there before: an ETag of that alone would not tell them apart.
    const next = await engine.send(sites.release, "www", "v1");
    await engine.advance("1m");
    await next.attach();
    release();
    await engine.settle();
    assert.match(object.content ?? "", /"v1"/);
    await engine.close();
  });
}

test("a program that embeds the engine, and is started again", async (t) => {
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
  await assert.rejects(sending.attach(), { status: 409 });
  assert.deepEqual(sent, ["ada", "bo"]);
});

test("all code on the page is in one of the programs, and has run", async () => {
  const { result: scripts } = await coverage.post("Profiler.takePreciseCoverage");
  const programs = scripts
    .filter(({ url }) => url.startsWith(new URL(".", import.meta.url).href))
    .map(({ url, functions }) => ({ text: readFileSync(new URL(url), "utf8"), functions }));
  const blocks = [...page.matchAll(/^```ts\n(.+?)^```$/gms)].map(([, block]) => block ?? "");
  assert.ok(blocks.length > 0);
  for (const block of blocks) {
    const program = programs.find(({ text }) => text.includes(block));
    assert.ok(program, `in none of the programs that ran:\n${block}`);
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
});

test("everything that ctx has is on the page", async () => {
  const mirrored = service("mirrored", {
    look: async (ctx) => Object.getOwnPropertyNames(Object.getPrototypeOf(ctx)),
  });
  await using engine = await open([mirrored]);
  const names = (await engine.call(mirrored.look)).filter((name) => name !== "constructor");
  assert.ok(names.includes("run"));
  assert.deepEqual(
    names.filter((name) => !page.includes(`ctx.${name}`)),
    [],
  );
});
