import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";

import { encodeValue, type HandlerRef } from "@holdfast/protocol";

import { connect, HoldfastClientError, InvocationFailedError, type Client } from "./index.ts";

const plain = { service: "mail", handler: "send", kind: "plain" } as HandlerRef<[input?: unknown], unknown>;
const keyed = { service: "counter", handler: "add", kind: "exclusive" } as HandlerRef<
  [key: string, input: number],
  number
>;

interface Seen {
  readonly method: string;
  readonly url: string;
  readonly headers: Headers;
  readonly body: string;
}

/** Creates a client whose requests are recorded in `seen` and handled by `response`. */
function fake(response: () => Response | Promise<Response>): {
  readonly client: Client;
  readonly seen: Seen[];
} {
  const seen: Seen[] = [];
  const client = connect({
    url: "http://holdfast.test/base/",
    adminUrl: "http://admin.test",
    headers: { "x-tenant": "t1" },
    // The trailing newline mimics a token read from a file.
    token: "callers\n",
    adminToken: "operators",
    fetch: async (url, init) => {
      const request = new Request(url, init);
      seen.push({
        method: request.method,
        url: request.url,
        headers: request.headers,
        body: await request.text(),
      });
      return response();
    },
  });
  return { client, seen };
}

function problem(status: number, body: object, headers: Record<string, string> = {}): Response {
  return new Response(JSON.stringify({ code: status, hint: "do this", docs: "docs/errors.md", ...body }), {
    status,
    headers,
  });
}

test("a call encodes its input and decodes its output in the stored form", async () => {
  const output = encodeValue(new Date(5));
  const { client, seen } = fake(() => new Response(output as Uint8Array<ArrayBuffer>));
  assert.deepEqual(await client.call(plain, { at: 1n }), new Date(5));
  const [request] = seen;
  assert.deepEqual(
    [request?.method, request?.url, request?.body],
    ["POST", "http://holdfast.test/base/mail/send", '{"at":{"$bigint":"1"}}'],
  );
  assert.equal(request?.headers.get("content-type"), "application/json");
  assert.equal(request?.headers.get("x-tenant"), "t1");
  assert.equal(
    request?.headers.get("authorization"),
    "Bearer callers",
    "the operators' token is not for callers",
  );
});

test("a call without input has no body or content type, and an empty response is undefined", async () => {
  const { client, seen } = fake(() => new Response(null, { status: 200 }));
  assert.equal(await client.call(plain), undefined);
  assert.deepEqual([seen[0]?.body, seen[0]?.headers.get("content-type")], ["", null]);
});

test("keys are percent-encoded, and keys that cannot appear in a URL are rejected", async () => {
  const { client, seen } = fake(() => Response.json({ invocationId: "inv_1x", status: "Accepted" }));
  const handle = await client.send(keyed, "a/b ü?", 1, { delay: "3d", idempotencyKey: "once" });
  assert.equal(handle.invocationId, "inv_1x");
  assert.equal(seen[0]?.url, "http://holdfast.test/base/counter/a%2Fb%20%C3%BC%3F/add/send?delay=3d");
  assert.equal(seen[0]?.headers.get("idempotency-key"), "once");
  await assert.rejects(client.call(keyed, "..", 1), /".." cannot be used in a URL path/);
  await assert.rejects(client.call(keyed, "", 1), /cannot be used in a URL path/);
});

test("a handler's failure comes back with code, data and id", async () => {
  const { client } = fake(() =>
    problem(
      402,
      {
        error: "card-declined",
        message: "declined",
        source: "invocation",
        details: { name: "CardError", data: { left: { $bigint: "3" } } },
      },
      { "x-restate-id": "inv_1abc" },
    ),
  );
  await assert.rejects(client.call(plain), (error) => {
    assert.ok(error instanceof InvocationFailedError);
    assert.deepEqual(
      [error.code, error.status, error.message, error.errorName, error.data, error.invocationId, error.hint],
      ["card-declined", 402, "declined", "CardError", { left: 3n }, "inv_1abc", "do this"],
    );
    return true;
  });
});

test("a rejected call reports that nothing was started", async () => {
  const { client } = fake(() =>
    problem(404, {
      error: "service-not-found",
      message: "no mail",
      source: "ingress",
      details: { service: "mail" },
    }),
  );
  await assert.rejects(client.call(plain), (error) => {
    assert.ok(error instanceof HoldfastClientError && !(error instanceof InvocationFailedError));
    assert.deepEqual(
      [error.code, error.source, error.details],
      ["service-not-found", "ingress", { service: "mail" }],
    );
    return true;
  });
});

test("a response from a proxy is distinguished from no response", async () => {
  const proxy = fake(() => new Response("<h1>Bad gateway</h1>", { status: 502 }));
  await assert.rejects(proxy.client.call(plain), {
    code: "unexpected-response",
    status: 502,
    source: "client",
  });

  const nobody = fake(() => Promise.reject(new TypeError("fetch failed")));
  await assert.rejects(nobody.client.call(plain), { code: "unreachable", status: 0, source: "client" });
});

test("an aborted call throws the abort reason", async () => {
  const { client } = fake(() => new Promise(() => {}));
  await assert.rejects(
    connect({ fetch: (_url, init) => Promise.reject(init?.signal?.reason as Error) }).call(plain, undefined, {
      signal: AbortSignal.abort(new RangeError("enough")),
    }),
    RangeError,
  );
  assert.ok(client);
});

test("the admin API gets its own token, plain JSON, and lists as comma-separated query parameters", async () => {
  const { client, seen } = fake(() => Response.json({ items: [] }));
  await client.admin.invocations.list({ status: ["paused", "backing-off"], service: "deploy", limit: 5 });
  await client.admin.invocations.reschedule("inv_1a", { delay: "1h" });
  assert.equal(
    seen[0]?.url,
    "http://admin.test/invocations?service=deploy&limit=5&status=paused%2Cbacking-off",
  );
  assert.equal(seen[0]?.headers.get("authorization"), "Bearer operators");
  assert.deepEqual(
    [seen[1]?.method, seen[1]?.url, seen[1]?.body],
    ["PATCH", "http://admin.test/invocations/inv_1a/reschedule", '{"delay":"1h"}'],
  );
});

test("an idempotency key may have any characters, and is sent as UTF-8", async () => {
  const { client, seen } = fake(() => new Response());
  await client.call(plain, 1, { idempotencyKey: "für-Łukasz" });
  const sent = seen[0]?.headers.get("idempotency-key") ?? "";
  assert.equal(Buffer.from(sent, "latin1").toString("utf8"), "für-Łukasz");
});

test("a URL may be passed on its own and without a scheme", async () => {
  const asked: string[] = [];
  const fetch = async (url: unknown): Promise<Response> => {
    asked.push(String(url));
    return Response.json({ services: [] });
  };
  await connect({ url: new URL("http://holdfast.test/a/") as never, fetch }).services();
  await connect({ url: "holdfast.test:8080", fetch }).services();
  await connect({ url: "/behind/a/proxy", fetch }).services();
  assert.deepEqual(asked, [
    "http://holdfast.test/a/restate/health",
    "http://holdfast.test:8080/restate/health",
    "/behind/a/proxy/restate/health",
  ]);
  const server = createServer((_request, response) => response.end('{"services":["mail"]}')).listen(
    0,
    "127.0.0.1",
  );
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const alone of [url, new URL(url)])
    assert.deepEqual(await connect(alone as never).services(), ["mail"]);
  server.close();
});

test("invalid arguments are rejected before anything is sent", async () => {
  const { client, seen } = fake(() => new Response());
  assert.throws(() => connect(8080 as never), /^TypeError: connect requires an options object/);
  assert.throws(() => connect({ fetch: "no" as never }), /fetch must be a function/);
  await assert.rejects(
    client.call(undefined as unknown as typeof plain),
    /must be a handler of a service definition/,
  );
  await assert.rejects(client.invocation(undefined as never).attach(), /An ID, key or name must be a string/);
  await assert.rejects(
    client.admin.invocations.cancel(undefined as never),
    /An ID, key or name must be a string/,
  );
  assert.deepEqual(seen, []);
});

test("loosely typed values from JavaScript callers are sent as intended", async () => {
  const { client, seen } = fake(() => Response.json({ status: "accepted" }));
  const headers = { "x-none": undefined, "x-two": 2 } as unknown as Record<string, string>;
  await client.send(keyed, "cake 🎂".slice(0, 6), 1, { delay: 1_500.2 as never, headers });
  await client.send(keyed, "k", 1, { delay: null as never, idempotencyKey: null as never });
  await client.rejectAwakeable("sign_1a", new RangeError("too late") as never);
  assert.equal(seen[0]?.url, "http://holdfast.test/base/counter/cake%20%EF%BF%BD/add/send?delay=1501ms");
  assert.deepEqual([seen[0]?.headers.get("x-none"), seen[0]?.headers.get("x-two")], [null, "2"]);
  assert.equal(seen[1]?.url, "http://holdfast.test/base/counter/k/add/send");
  assert.equal(seen[1]?.headers.get("idempotency-key"), null);
  assert.equal(seen[2]?.body, '{"message":"too late"}');
});

test("an invalid header throws a TypeError that names the header", async () => {
  const { client, seen } = fake(() => new Response());
  await assert.rejects(
    client.call(plain, 1, { headers: { "x-name": "Łukasz" } }),
    (error) => error instanceof TypeError && /"x-name" cannot contain "Ł"/.test(error.message),
  );
  assert.deepEqual(seen, []);
});

test("with exactValues, a stream yields its items as they are stored", async () => {
  const item = '{"type":"item","value":[18446744073709551615,1.0,{"$bigint":"7"}]}';
  const client = connect({
    exactValues: true,
    fetch: async () =>
      new Response(`id: 1\ndata: ${item}\n\nid: end\n\n`, {
        headers: { "content-type": "text/event-stream" },
      }),
  });
  assert.equal(JSON.stringify(await Array.fromAsync(client.stream("log"))), `[${item}]`);
});
