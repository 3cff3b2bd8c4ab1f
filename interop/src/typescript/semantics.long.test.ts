/** Tests the semantics that handlers written with Restate's SDK can rely on, over every transport. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { InvocationFailedError } from "@holdfast/server";
import { until } from "@holdfast/testkit";

import { OPEN, SUSPENDED } from "../modes.ts";
import { serveAsLambda, serveOverHttp2 } from "./restate-endpoint.ts";
import { ran, services, told } from "./scenarios.ts";
import { WAYS, type Way } from "./ways.ts";
import { fresh, keyedRef, ref, World } from "./world.ts";

const EVERY_WAY: ReadonlyArray<Way & { readonly version?: number; readonly isLambda?: boolean }> = [
  ...WAYS,
  { name: "as a function of AWS Lambda", mode: OPEN, serve: serveAsLambda, isLambda: true },
  { name: "in version 5", mode: OPEN, serve: serveOverHttp2, version: 5 },
  { name: "in version 5, suspended at every wait", mode: SUSPENDED, serve: serveOverHttp2, version: 5 },
  { name: "in version 6", mode: OPEN, serve: serveOverHttp2, version: 6 },
  {
    name: "in version 6, request by request over HTTP/2",
    mode: OPEN,
    serve: (options) => serveOverHttp2({ ...options, bidirectional: false }),
    version: 6,
  },
];

for (const { name, mode, serve, version = 7, isLambda = false } of EVERY_WAY) {
  const settings = { inactivityTimeoutMs: mode.inactivityTimeoutMs, restateVersionMax: version };
  const open: Open = async () => World.open([await serve({ services })], { settings, isLambda });
  describe(`a handler of Restate's SDK, ${name}`, () => {
    stateAndSteps(open);
    waits(open);
    calls(open);
    endings(open);
    // Before protocol version 6, a handler cannot even throw a failure with metadata.
    if (version >= 6) failuresWithMetadata(open);
  });
}

type Open = () => Promise<World>;

function stateAndSteps(open: Open): void {
  it("reads and writes its object's state, one invocation at a time", async () => {
    const { client } = await open();
    const add = keyedRef<number, unknown>("counter/add");
    assert.deepEqual(await client.call(add, "a/é", 2), { before: 0, after: 2, key: "a/é" });
    const results = await Promise.all([1, 1, 1].map((n) => client.call(add, "a/é", n)));
    const totals = results.map((result) => (result as { after: number }).after);
    assert.deepEqual(new Set(totals), new Set([3, 4, 5]));
    assert.equal(await client.call(keyedRef("counter/read", "shared"), "a/é"), 5);
    assert.deepEqual(await client.call(keyedRef("counter/clear"), "a/é"), [["count", "other"], null, []]);
    assert.equal(await client.call(keyedRef("counter/read", "shared"), "a/é"), null);
  });

  it("fetches state that was not sent eagerly", async () => {
    const { client } = await open();
    const add = keyedRef<number, unknown>("lazyCounter/add");
    assert.deepEqual(await client.call(add, "k", 2), [0, 2, ["count"], null]);
    assert.deepEqual(await client.call(add, "k", 3), [2, 5, ["count"], null]);
  });

  it("runs every step once", async () => {
    const { client } = await open();
    const name = fresh("three");
    assert.deepEqual(await client.call(ref("steps/three"), name), ["one:1", "two:1", "three:1"]);
  });

  it("retries a step until it succeeds", async () => {
    const { client } = await open();
    assert.equal(await client.call(ref("steps/flaky"), { name: fresh("flaky"), times: 4 }), 4);
  });

  it("stops retrying a step after the configured number of attempts", async () => {
    const { client } = await open();
    const name = fresh("hopeless");
    assert.equal(await client.call(ref("steps/hopeless"), name), "gave up: never works");
    assert.equal(ran.get(name), 3);
  });

  it("supports undefined step results, inputs and outcomes", async () => {
    const { client } = await open();
    assert.equal(await client.call(ref("steps/nothing")), undefined);
  });

  it("sleeps for at least the requested duration", async () => {
    const { client } = await open();
    const slept = await client.call(ref<number, number>("steps/nap"), 30);
    assert.ok(slept >= 30, `${slept} ms`);
  });

  it("generates the same random numbers in every attempt", async () => {
    const { client } = await open();
    const [recorded, replayed] = await client.call(ref<unknown, string[]>("steps/random"));
    assert.match(recorded ?? "", /^[0-9a-f-]{36}$/);
    assert.equal(replayed, recorded);
  });

  it("passes megabytes in both directions", async () => {
    const { client } = await open();
    const text = await client.call(ref<number, string>("callers/large"), 1_500_000);
    assert.equal(text.length, 1_500_000);
  });

  it("sees the headers it was called with", async () => {
    const { client } = await open();
    const headers = { "x-test": "seen" };
    assert.equal(await client.call(ref("steps/headers"), undefined, { headers }), "seen");
  });
}

function waits(open: Open): void {
  it("waits for an awakeable that another handler resolves or rejects", async () => {
    const { client } = await open();
    const name = fresh("awakeable");
    const waiting = await client.send(ref("waiting/forAwakeable"), name);
    await until(() => told.has(name), "the awakeable's id");
    await client.call(ref("waiting/resolve"), { id: told.get(name), value: "woken" });
    assert.equal(await waiting.attach(), "woken");
    const rejected = await client.send(ref("waiting/forAwakeable"), `${name}/rejected`);
    await until(() => told.has(`${name}/rejected`), "the second awakeable's id");
    await client.call(ref("waiting/reject"), told.get(`${name}/rejected`));
    await assert.rejects(rejected.attach(), /rejected/);
  });

  it("receives signals by name, in arrival order", async () => {
    const world = await open();
    const waiting = await world.client.send(ref("waiting/forSignals"), ["a", "b", "a"]);
    const id = waiting.invocationId;
    await world.client.call(ref("waiting/signal"), { id, name: "a", value: "first" });
    await until(() => world.countOf(id, "Signal") === 1, "the first signal");
    await world.client.call(ref("waiting/signal"), { id, name: "b", value: "second" });
    await until(() => world.status(id) === "suspended" || world.countOf(id, "Signal") === 2, "the second");
    await world.client.call(ref("waiting/signal"), { id, name: "a", value: "third" });
    assert.deepEqual(await waiting.attach(), ["first", "second", "third"]);
    assert.deepEqual(world.failures(id), []);
  });

  it("waits for several promises concurrently", async () => {
    const { client } = await open();
    const expected = {
      first: "fast",
      all: [3, 1, 2, "a", "b"],
      settled: ["rejected", "fulfilled"],
      any: "any",
      shared: ["shared", "shared"],
      patient: "timed out",
    };
    for (const [handler, value] of Object.entries(expected))
      assert.deepEqual(await client.call(ref(`waiting/${handler}`)), value, handler);
  });

  it("gets its notifications in the same order in every attempt", async () => {
    const { client } = await open();
    const [recorded, replayed] = await client.call(ref<unknown, number[][]>("waiting/inOrder"));
    assert.deepEqual(replayed, recorded);
    assert.equal(recorded?.length, 3);
  });

  it("receives same-name signals in order when one handler sends them together", async () => {
    const { client } = await open();
    const { invocationId: id, attach } = await client.send(ref("waiting/forSignals"), ["a", "a", "a"]);
    await client.call(ref("waiting/signals"), { id, values: ["1", "1", "2"] });
    assert.deepEqual(await attach(), ["1", "1", "2"]);
  });

  it("waits in a workflow for a durable promise that a shared handler resolves", async () => {
    const { client } = await open();
    const run = await client.send(keyedRef<string, string>("flow/run", "run"), "w", "started");
    assert.equal(await client.call(keyedRef("flow/approve", "shared"), "w", "alice"), "alice");
    assert.equal(await run.attach(), "started alice");
    assert.equal(await client.call(keyedRef("flow/stage", "shared"), "w"), "done");
    await assert.rejects(client.call(keyedRef("flow/approve", "shared"), "w", "bob"), { status: 409 });
  });
}

function calls(open: Open): void {
  it("calls other handlers and waits for their results", async () => {
    const { client } = await open();
    assert.equal(await client.call(ref("callers/call"), "there"), "there");
    assert.deepEqual(await client.call(ref("callers/callObject"), fresh("object")), [2, 5]);
    assert.equal(await client.call(ref("callers/fan"), 20), 20);
  });

  it("sends one-way calls in order", async () => {
    const { client } = await open();
    const key = fresh("sent");
    assert.equal(await client.call(ref("callers/send"), key), "sent");
    const last = await client.call(keyedRef<number, { before: number }>("counter/add"), key, 0);
    assert.equal(last.before, 15);
  });

  it("sends a delayed call", async () => {
    const world = await open();
    const key = fresh("later");
    const id = await world.client.call(ref<unknown, string>("callers/later"), { key, ms: 20 });
    assert.deepEqual(await world.client.handle<unknown>(id).attach(), { before: 0, after: 1, key });
  });

  it("deduplicates calls with the same idempotency key", async () => {
    const { client } = await open();
    const key = fresh("once");
    assert.deepEqual(await client.call(ref("callers/idempotent"), { key, name: "n" }), [0, 0]);
    assert.deepEqual(await client.call(ref("callers/idempotent"), { key, name: "n" }), [0, 0]);
  });

  it("attaches to an invocation that it sent", async () => {
    const { client } = await open();
    const result = await client.call(ref<string, { after: number }>("callers/attach"), fresh("attached"));
    assert.equal(result.after, 7);
  });
}

function endings(open: Open): void {
  it("is paused if it keeps failing until the retry policy's attempt limit", async () => {
    const world = await open();
    const name = fresh("always");
    const { invocationId: id } = await world.client.send(ref("failing/always"), name);
    await until(() => world.status(id) === "paused", "the pause");
    assert.equal(ran.get(name), 5);
    assert.equal(world.reason(id), "handler-error: Paused after 5 failed attempts: failure 5");
  });

  it("fails with a journal mismatch if it issues different commands on replay, and is eventually paused", async () => {
    const world = await open();
    const { invocationId: id } = await world.client.send(ref("failing/differently"), fresh("differently"));
    await until(() => world.status(id) === "paused", "the pause");
    assert.ok(
      world.failures(id).some((failure) => failure.startsWith("journal-mismatch: ")),
      world.failures(id).join("\n"),
    );
  });

  it("is retried if it calls a service that does not exist", async () => {
    const world = await open();
    const { invocationId: id } = await world.client.send(ref("callers/missing"));
    await until(() => world.status(id) === "paused", "the pause");
    assert.match(world.failures(id).at(0) ?? "", /nowhere/);
    assert.deepEqual(world.journal(id), ["Input"]);
  });

  it("cleans up when cancelled, and so do the callees that it waits for", async () => {
    const world = await open();
    const name = fresh("cancelled");
    const top = await world.client.send(keyedRef("chain/link"), name, { depth: 2, name });
    await until(() => ran.get(`${name}/waits`) !== undefined, "the last link");
    await top.cancel();
    await assert.rejects(top.attach(), { status: 409 });
    await until(() => ran.get(`${name}/cleaned`) === 1, "the clean-up");
  });

  it("finishes its cleanup even if it is cancelled again", async () => {
    const { client } = await open();
    const name = fresh("twice");
    const call = await client.send(ref("tidy/go"), name);
    await until(() => ran.get(`${name}/waits`) !== undefined, "the handler");
    await call.cancel();
    await until(() => told.has(name), "the clean-up");
    await call.cancel();
    await client.resolveAwakeable(told.get(name) ?? "", "yes");
    await assert.rejects(call.attach(), { status: 409 });
    assert.equal(ran.get(`${name}/cleaned`), 1);
  });

  it("can handle cancellation explicitly and decide whether to cancel its callees", async () => {
    const world = await open();
    const name = fresh("explicit");
    const top = await world.client.send(keyedRef<string, string[]>("explicit/go"), name, name);
    await until(() => ran.get(`${name}/waits`) !== undefined, "the callee");
    await top.cancel();
    await until(() => ran.get(`${name}/first`) === 1, "the first cancel");
    assert.equal(ran.get(`${name}/cleaned`), undefined, "the callee was left alone");
    await top.cancel();
    assert.deepEqual(await top.attach(), ["the first cancel", "the second cancel"]);
    await until(() => ran.get(`${name}/cleaned`) === 1, "the callee's clean-up");
  });

  it("fails immediately when killed, along with the callees that it waits for", async () => {
    const world = await open();
    const name = fresh("killed");
    const top = await world.client.send(keyedRef("chain/link"), name, { depth: 2, name });
    await until(() => ran.get(`${name}/waits`) !== undefined, "the last link");
    await world.propose({ kind: "kill", id: top.invocationId });
    await assert.rejects(top.attach(), { status: 409, message: "killed" });
    // The key is free for the next caller.
    const next = await world.client.send(keyedRef("chain/link"), `${name}/1`, {
      depth: 0,
      name: `${name}/next`,
    });
    await until(() => ran.get(`${name}/next/waits`) !== undefined, "the next holder");
    await next.cancel();
    await assert.rejects(next.attach(), { status: 409 });
    assert.equal(ran.get(`${name}/cleaned`), undefined);
  });
}

function failuresWithMetadata(open: Open): void {
  it("fails with the error that it throws, including its code and metadata", async () => {
    const { client } = await open();
    await assert.rejects(client.call(ref("failing/terminally")), (error: unknown) => {
      assert.ok(error instanceof InvocationFailedError);
      assert.equal(error.message, "that was it");
      assert.equal(error.status, 418);
      return true;
    });
    assert.deepEqual(await client.call(ref("callers/catching")), ["that was it", 418, { kind: "teapot" }]);
  });
}
