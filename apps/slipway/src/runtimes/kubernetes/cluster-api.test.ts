import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { describe, it } from "node:test";

import { WebSocketServer } from "ws";

import { K8sApiClient } from "./cluster-api.ts";

/** Creates a client for a server that sends these responses in order. */
async function clientOf(t, ...responses) {
  const queries = [];
  const server = createServer((request, response) => {
    queries.push(Object.fromEntries(new URL(request.url, "http://api").searchParams));
    const [status, body, headers] = responses.shift();
    response.writeHead(status, headers).end(JSON.stringify(body));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const closing = new AbortController();
  t.after(() => (closing.abort(), server.close()));
  const access = { server: new URL(`http://127.0.0.1:${server.address().port}`), tls: {}, token: "secret" };
  return {
    api: new K8sApiClient({ get: async () => access, refused() {} }, closing.signal),
    queries,
    server,
  };
}

const busy = (after, status = 429) => [status, { message: "too many requests" }, { "retry-after": after }];

describe("the API server client", () => {
  it("reads every page of a list", async (t) => {
    const { api, queries } = await clientOf(
      t,
      [200, { metadata: { resourceVersion: "7", continue: "a+b=" }, items: [1, 2] }],
      [200, { metadata: { resourceVersion: "7", continue: "c" }, items: [] }],
      [200, { metadata: { resourceVersion: "7" }, items: [3] }],
    );
    assert.deepEqual(await api.list("/pods", "a=b"), {
      metadata: { resourceVersion: "7" },
      items: [1, 2, 3],
    });
    const first = { labelSelector: "a=b", limit: "500" };
    assert.deepEqual(queries, [first, { ...first, continue: "a+b=" }, { ...first, continue: "c" }]);
  });

  it("opens a WebSocket with its credentials, query and subprotocol", async (t) => {
    const { api, server } = await clientOf(t);
    const connection = once(new WebSocketServer({ server }), "connection");
    const socket = await api.upgrade("/attach", { query: { stdin: true } }, "v5.channel.k8s.io");
    t.after(() => socket.terminate());
    const [peer, { url, headers }] = await connection;
    assert.deepEqual(
      [url, headers.authorization, peer.protocol],
      ["/attach?stdin=true", "Bearer secret", "v5.channel.k8s.io"],
    );
    socket.send(Buffer.of(0, 1));
    assert.deepEqual(await once(peer, "message"), [Buffer.of(0, 1), true]);
  });

  it("handles a rejected WebSocket upgrade like any other response", async (t) => {
    const { api } = await clientOf(
      t,
      busy("0"),
      [400, { message: "Upgrade request required" }],
      [200, "page"],
    );
    await assert.rejects(api.upgrade("/attach", {}, "v5"), {
      status: 400,
      message: "Upgrade request required",
    });
    await assert.rejects(api.upgrade("/attach", {}, "v5"), /did not accept the WebSocket upgrade/);
  });

  it("stops waiting for a WebSocket when the call is aborted", async (t) => {
    const { api, server } = await clientOf(t);
    const call = new AbortController();
    server.on("upgrade", (_, socket) => {
      t.after(() => socket.destroy());
      call.abort();
    });
    await assert.rejects(api.upgrade("/attach", { signal: call.signal }, "v5"), /ABORT_ERR/);
  });

  it("retries after a short Retry-After, a limited number of times", async (t) => {
    const { api, queries } = await clientOf(
      t,
      busy("0"),
      busy("0", 503),
      [200, "done"],
      ...Array(4).fill(busy("0")),
    );
    assert.equal(await api.call("/pods"), "done");
    await assert.rejects(api.call("/pods"), { status: 429 });
    assert.equal(queries.length, 7);
  });

  for (const after of ["120", new Date(Date.now() + 86_400_000).toUTCString()])
    it(`sends no request during a long Retry-After, given ${after.length > 3 ? "as a date" : "in seconds"}`, async (t) => {
      const { api, queries } = await clientOf(t, busy(after), [200, "done"]);
      await assert.rejects(api.call("/pods"), { status: 429 });
      await assert.rejects(api.call("/secrets"), { message: "too many requests" });
      assert.equal(queries.length, 1);
      const later = performance.now() + 600_000;
      t.mock.method(performance, "now", () => later);
      assert.equal(await api.call("/pods"), "done");
    });
});
