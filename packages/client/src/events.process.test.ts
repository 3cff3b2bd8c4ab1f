/** Tests the routes for events and the client's `emit` against a real server. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";

import { aesGcmCodec } from "@holdfast/sdk";

import { connect, type Client, type EmitResult } from "./index.ts";
import {
  paid,
  startStreamServer,
  take,
  tokensFor,
  writer,
  type StreamServer,
} from "./testing/stream-server.ts";

let server: StreamServer;
let client: Client;

before(async () => {
  server = await startStreamServer(tokensFor("backend"));
  ({ client } = server);
});
after(() => server[Symbol.asyncDispose]());

type Body = { error?: string; status?: string; details?: { index?: number }; results: EmitResult[] };

async function post(path: string, body: string | object, headers: object = {}): Promise<[number, Body]> {
  const response = await fetch(`${server.url}/restate/${path}`, {
    method: "POST",
    body: typeof body === "string" ? body : JSON.stringify(body),
    headers: { authorization: "Bearer backend", "content-type": "application/json", ...headers },
  });
  return [response.status, (await response.json()) as Body];
}

describe("one event", () => {
  it("starts the subscribers and wakes the waiters once", async () => {
    const [payment, scope] = [{ order: "o 1/é", at: new Date(5) }, "acme"];
    const waiter = await client.send(writer.wait, payment.order, { scope });
    const { started, ...first } = await client.emit(paid, payment, { id: "p1", scope });
    assert.deepEqual(first, { status: "Accepted", id: "p1" });
    assert.partialDeepStrictEqual(started, [{ service: "ledger", handler: "book" }]);
    const booked = client.stream("booked", { scope, invocationId: started[0]?.invocationId });
    assert.deepEqual(await take(booked), [payment, "<succeeded>"]);
    assert.deepEqual(await waiter.attach(), payment);
    assert.deepEqual(await post("scope/acme/events/order/paid?key=x", {}, { "idempotency-key": "p1" }), [
      202,
      { status: "PreviouslyAccepted", id: "p1", started: [] },
    ]);
  });

  it("rejects invalid events", async () => {
    const cases: Array<[string, string, string, object?]> = [
      ["events/order/paid", "{}", "event-invalid"],
      ["events/1st", "{}", "event-invalid"],
      ["events/a?id=1", "{}", "event-invalid", { "idempotency-key": "2" }],
      ["events/a?delay=1s", "{}", "request-invalid"],
      ["events/a?id=caf%E9", "{}", "request-invalid"],
      ["events", '{"events": [], "scope": "acme"}', "event-invalid"],
      ["events/a", "{", "body-invalid-json"],
      ["events/a", "[".repeat(99) + "]".repeat(99), "body-invalid-json"],
      ["events/a", "{}", "content-type-mismatch", { "content-type": "text/plain" }],
      ["events/a", " ".repeat(1024 * 1024 + 1), "body-too-large"],
    ];
    for (const [path, body, error, headers] of cases)
      assert.equal((await post(path, body, headers))[1].error, error, path);
    // @ts-expect-error The payload has the wrong type.
    await assert.rejects(client.emit(paid, { order: 1 }), { code: "event-invalid", message: /order: / });
  });

  it("sends the payload as it was at the time of the call", async () => {
    const [payload, scope] = [{ order: "first" }, "reused"];
    const sending: Array<Promise<unknown>> = [client.emit(paid, payload, { scope })];
    payload.order = "second";
    sending.push(client.emitAll([{ event: paid, payload, scope }]));
    payload.order = "third";
    await Promise.all(sending);
    const booked = client.stream("booked", { scope });
    const items = (await take(booked, 4)).filter((each) => each !== "<succeeded>");
    assert.deepEqual(new Set(items), new Set([{ order: "first" }, { order: "second" }]));
    await booked.return();
  });

  it("is sent to a second server only if it has an ID", async () => {
    let requests = 0;
    const fetch = () => Promise.reject(new Error(`connection ${++requests} broke`));
    const cluster = connect({ url: ["http://a.invalid", "http://b.invalid"], fetch });
    const payload = { order: "o" };
    await assert.rejects(cluster.emit(paid, payload), { code: "unreachable" });
    await assert.rejects(
      cluster.emitAll([
        { event: paid, payload, id: "1" },
        { event: paid, payload },
      ]),
    );
    assert.equal(requests, 2);
    await assert.rejects(cluster.emit(paid, payload, { id: "1" }), { code: "unreachable" });
    assert.equal(requests, 4);
  });
});

describe("a list of events", () => {
  it("keeps the order, and accepts or rejects each event independently", async () => {
    const scope = "list";
    const payments = [1, 2, 3].map((ms) => ({ order: "o", at: new Date(ms) }));
    const results = await client.emitAll([
      ...payments.map((payload, index) => ({ event: paid, payload, scope, id: `p${index}` })),
      { event: paid, payload: { order: "" }, scope },
      { event: paid, payload: { order: "o" }, scope, id: "p0" },
      { event: { name: "large" }, payload: "x".repeat(500_000) },
    ]);
    assert.deepEqual(
      results.map(({ status }) => status),
      ["Accepted", "Accepted", "Accepted", "Rejected", "PreviouslyAccepted", "Accepted"],
    );
    const booked = client.stream("booked", { scope });
    assert.deepEqual(
      await take(booked, 6),
      payments.flatMap((payment) => [payment, "<succeeded>"]),
    );
    await booked.return();
  });

  it("accepts nothing if an entry is invalid", async () => {
    const valid = { name: "order/paid", key: "j", id: "j", payload: { order: "j" } };
    for (const entry of [
      null,
      { name: "" },
      { name: "a", key: 1 },
      { name: "a", data: "" },
      { name: "a", base64: "!" },
    ]) {
      const [status, { details }] = await post("events", { events: [valid, entry] });
      assert.deepEqual([status, details?.index], [400, 1], JSON.stringify(entry));
    }
    assert.equal((await post("events", { events: Array.from({ length: 101 }, () => valid) }))[0], 400);
    const list = ["j", "j".repeat(2_000)].map((order) => ({ event: paid, payload: { order }, id: "j" }));
    await assert.rejects(client.emitAll(list), { code: "event-invalid", message: /^events\[1\]: / });
    const waiter = await client.send(writer.wait, "j");
    assert.equal((await post("events", { events: [valid] }))[1].results[0]?.status, "Accepted");
    assert.deepEqual(await waiter.attach(), valid.payload);
  });
});

it("encrypts events and decrypts items with the handlers' codec", async () => {
  const codec = aesGcmCodec({ keys: { k: randomBytes(32) }, current: "k" });
  await using own = await startStreamServer({}, codec);
  const options = { scope: "acme", codec };
  await own.client.emit(paid, { order: "secret" }, options);
  await own.client.emitAll([{ event: paid, payload: { order: "secret", at: new Date(1) }, ...options }]);
  const [plain, stored] = [
    own.client.stream("booked", options),
    own.client.stream("booked", { scope: "acme" }),
  ];
  assert.deepEqual(await take(plain, 3), [
    { order: "secret" },
    "<succeeded>",
    { order: "secret", at: new Date(1) },
  ]);
  assert.partialDeepStrictEqual(await take(stored, 1), [["$encrypted"]]);
  await Promise.all([plain.return(), stored.return()]);
});
