import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import type { HandlerRef } from "@holdfast/protocol";

import { connect, HoldfastClientError } from "./index.ts";

const charge = { service: "payments", handler: "charge", kind: "plain" } as HandlerRef<
  [input: number],
  string
>;
const ONE = "http://one:8080";
const TWO = "http://two:8080";

type Answer = () => Response | Promise<Response>;

const ok: Answer = () => new Response('"charged"');
const refused: Answer = () => {
  throw new TypeError("fetch failed", { cause: Object.assign(new Error("refused"), { syscall: "connect" }) });
};
const lost: Answer = () => {
  throw Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
};
const unavailable = (error: string, more: object = {}): Answer => {
  const body = { error, code: 503, message: "It ends", hint: "Wait", source: "ingress", ...more };
  return () => new Response(JSON.stringify(body), { status: 503 });
};
const badGateway: Answer = () => new Response("<h1>Bad Gateway</h1>", { status: 502 });

/** Creates a client for two servers, and records which server received each request. */
function twoServers(one: Answer, two: Answer = ok) {
  const asked: string[] = [];
  const client = connect({
    url: [`${ONE}/`, TWO],
    fetch: async (input) => {
      const { host, pathname } = new URL(String(input));
      asked.push(host.slice(0, 3) + pathname);
      return host.startsWith("one") ? one() : two();
    },
  });
  return { client, asked };
}

const IN_BOTH = ["one/payments/charge", "two/payments/charge"];

for (const [what, response] of [
  ["cannot be reached", refused],
  ["is shutting down", unavailable("shutting-down")],
  ["is not ready", unavailable("not-ready")],
] as const) {
  test(`the client switches permanently to the next server if a server ${what}`, async () => {
    const { client, asked } = twoServers(response);
    assert.equal(await client.call(charge, 1), "charged");
    assert.deepEqual(asked, IN_BOTH);
    assert.equal(await client.call(charge, 1), "charged");
    assert.deepEqual(asked.slice(2), ["two/payments/charge"]);
  });
}

for (const [what, response, code] of [
  ["the connection was lost", lost, "unreachable"],
  ["the server cannot tell", unavailable("outcome-unknown"), "outcome-unknown"],
  ["a proxy lost the server", badGateway, "unexpected-response"],
] as const) {
  test(`a call that may have been recorded, because ${what}, is retried only with an idempotency key`, async () => {
    const keyed = twoServers(response);
    assert.equal(await keyed.client.call(charge, 1, { idempotencyKey: "order-1" }), "charged");
    assert.deepEqual(keyed.asked, IN_BOTH);

    const { client, asked } = twoServers(response);
    await assert.rejects(client.call(charge, 1), { code });
    assert.deepEqual(asked, IN_BOTH.slice(0, 1));
    assert.equal(await client.call(charge, 1), "charged", "the next call goes to the next server");
  });
}

test("a call with an idempotency key is not retried if the server may no longer have the key", async () => {
  const { client, asked } = twoServers(async () => {
    const response = await unavailable("outcome-unknown")();
    response.headers.set("x-holdfast-final", "true");
    return response;
  });
  await assert.rejects(client.call(charge, 1, { idempotencyKey: "order-1" }), { code: "outcome-unknown" });
  assert.deepEqual(asked, IN_BOTH.slice(0, 1));
});

test("waiting for an outcome continues on the next server", async () => {
  const { client, asked } = twoServers(lost);
  assert.equal(await client.invocation("inv_1").attach(), "charged");
  assert.deepEqual(asked, ["one/restate/invocation/inv_1/attach", "two/restate/invocation/inv_1/attach"]);
});

test("a query is read-only, so it is retried on the next server", async () => {
  const asked: string[] = [];
  const { admin } = connect({
    adminUrl: [ONE, TWO],
    fetch: async (input) => (asked.push(String(input)) === 1 ? lost() : new Response('{"rows":[]}')),
  });
  assert.deepEqual(await admin.query({ query: "SELECT 1" }), { rows: [] });
  assert.deepEqual(asked, [`${ONE}/query`, `${TWO}/query`]);
});

test("the error names every server that was tried", async () => {
  const { client } = twoServers(refused, refused);
  await assert.rejects(client.call(charge, 1), (error) => {
    assert.ok(error instanceof HoldfastClientError);
    assert.equal(error.message, `No response from ${ONE}, ${TWO}`);
    return true;
  });
});

test("a failure response does not trigger a failover", async () => {
  const details = { data: { error: "not-ready" } };
  const answers = [
    () => new Response("{}", { status: 500 }),
    unavailable("not-ready", { source: "invocation", details }),
  ];
  for (const response of answers) {
    const { client, asked } = twoServers(response);
    await assert.rejects(client.call(charge, 1, { idempotencyKey: "order-1" }), HoldfastClientError);
    await assert.rejects(client.call(charge, 1), HoldfastClientError);
    assert.deepEqual(asked, ["one/payments/charge", "one/payments/charge"]);
  }
});

/** Simulates a server whose machine has died. Requests to it get neither a response nor an error. */
function deadMachine(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const asked: string[] = [];
  let isAlive = true;
  const client = connect({
    url: [ONE, TWO],
    fetch: (input, { signal } = {}) => {
      const { host, pathname } = new URL(String(input));
      asked.push(host.slice(0, 3) + pathname);
      if (host.startsWith("two")) return Promise.resolve(ok() as Response);
      if (pathname === "/livez") return new Promise((resolve) => resolve((isAlive ? ok : refused)()));
      return new Promise((_, reject) => {
        signal?.addEventListener("abort", () => reject(signal.reason as Error));
      });
    },
  });
  const pass = async (): Promise<void> => {
    t.mock.timers.tick(5_000);
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { client, asked, pass, die: () => void (isAlive = false) };
}

test("a call waits while its server is alive, and continues on the next server when the machine dies", async (t) => {
  const { client, asked, pass, die } = deadMachine(t);
  const calls = ["a", "b"].map((idempotencyKey) => client.call(charge, 1, { idempotencyKey }));
  await pass();
  await pass();
  assert.deepEqual(asked, ["one/payments/charge", "one/payments/charge", "one/livez", "one/livez"]);
  die();
  await pass();
  assert.deepEqual(await Promise.all(calls), ["charged", "charged"]);
  assert.deepEqual(asked.slice(4), ["one/livez", "two/payments/charge", "two/payments/charge"]);
  await pass();
  assert.equal(asked.length, 7, "nobody waits, so nobody asks");
});

test("a call to a machine that dies may have been recorded, even if the machine now refuses connections", async (t) => {
  const { client, asked, pass, die } = deadMachine(t);
  const call = assert.rejects(client.call(charge, 1), { code: "unreachable" });
  die();
  await pass();
  await call;
  assert.deepEqual(asked, ["one/payments/charge", "one/livez"]);
});

test("an abort signal ends the wait, and only later calls go to the next server", async (t) => {
  const { client, asked } = deadMachine(t);
  const controller = new AbortController();
  const call = client.call(charge, 1, { idempotencyKey: "a", signal: controller.signal });
  const reason = new Error("enough");
  setImmediate(() => controller.abort(reason));
  await assert.rejects(call, reason);
  assert.deepEqual(asked, ["one/payments/charge"]);
  assert.equal(await client.call(charge, 1), "charged");
});
