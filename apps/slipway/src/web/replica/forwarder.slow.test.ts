import assert from "node:assert/strict";
import dns from "node:dns";
import { createServer, type IncomingHttpHeaders, type Server } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { it, type TestContext } from "node:test";

import { until } from "@holdfast/testkit";

import { listenOnFreePort } from "../../network/listen.ts";
import { ApiForwarder, type ForwardTarget } from "./forwarder.ts";

async function listen(test: TestContext, server: Server): Promise<string> {
  test.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${await listenOnFreePort(server, 0)}`;
}

/** Starts a leader that echoes each body. A frozen one starts event streams and responds to nothing else. */
async function startLeader(test: TestContext, isFrozen = false) {
  const received: IncomingHttpHeaders[] = [];
  const term = new AbortController();
  const server = createServer((request, response) => {
    received.push(request.headers);
    if (!isFrozen) void text(request).then((body) => response.end(body));
    else if (request.url === "/v1/events")
      response.writeHead(200, { "Content-Type": "text/event-stream" }).write(":\n\n");
  });
  return {
    url: await listen(test, server),
    isLocal: false,
    token: "of-term",
    signal: term.signal,
    term,
    received,
  };
}

async function startStandby(test: TestContext, target: () => ForwardTarget | undefined, holdMs = 60_000) {
  const stopping = new AbortController().signal;
  return listen(
    test,
    new ApiForwarder({ localToken: "own", target, isReady: () => true, stopping, holdMs }).server,
  );
}

it("after a takeover, repeats a command with the same key, fails a one-off command and closes a stream", async (test) => {
  const [frozen, next] = [await startLeader(test, true), await startLeader(test)];
  const url = await startStandby(test, () => (frozen.signal.aborted ? next : frozen));
  const post = (action: string) =>
    fetch(`${url}/v1/projects/shop/environments/production/${action}`, { method: "POST", body: "{}" });
  const rollback = post("rollback");
  await until(() => frozen.received.length === 1);
  const [command, stream] = [post("commands"), await fetch(`${url}/v1/events`)];
  await until(() => frozen.received.length === 3);
  frozen.term.abort();
  assert.equal(await (await rollback).text(), "{}");
  assert.match(await (await command).text(), /leader_unavailable.*may have taken effect/);
  await assert.rejects(stream.text());
  const key = frozen.received[0]?.["idempotency-key"];
  assert.ok(key);
  assert.deepEqual(
    next.received.map((headers) => headers["idempotency-key"]),
    [key],
  );
});

it("holds a large push until there is a leader", async (test) => {
  const leader = await startLeader(test);
  let lookups = 0;
  const url = await startStandby(test, () => (++lookups > 3 ? leader : undefined));
  const body = "x".repeat(3_000_000);
  const response = await fetch(`${url}/git/shop.git/git-receive-pack`, { method: "POST", body });
  assert.equal((await response.text()).length, body.length);
});

it("reads the rest of an upload that the leader has rejected", async (test) => {
  const rejecting = createServer((_, response) => response.writeHead(401).end());
  const leader = { ...(await startLeader(test)), url: await listen(test, rejecting) };
  const { hostname, port } = new URL(await startStandby(test, () => leader));
  const body = Buffer.alloc(40_000_000);
  const socket = connect(Number(port), hostname);
  socket.write(`PUT /v2/shop HTTP/1.1\r\nHost: test\r\nContent-Length: ${body.length}\r\n\r\n`);
  // Many clients read the response only after they have sent the whole request.
  await new Promise((resolve, reject) => socket.on("error", reject).write(body, resolve));
  assert.match(await text(socket.end()), /^HTTP\/1.1 401/);
});

it("stops holding a request if the connection to the leader never opens", async (test) => {
  const leader = { ...(await startLeader(test)), url: "http://leader.invalid" };
  const url = await startStandby(test, () => leader, 1_000);
  const lookup = test.mock.method(dns, "lookup", () => undefined);
  assert.match(await (await fetch(url)).text(), /leader_unavailable.*Retry shortly/);
  assert.equal(lookup.mock.callCount(), 1);
});

it("replaces only its own local token, keeps the host, and never forwards twice", async (test) => {
  const leader = await startLeader(test);
  const url = await startStandby(test, () => leader, 0);
  for (const headers of [{}, { authorization: "Bearer other" }, { authorization: "Bearer own" }])
    await fetch(url, { headers });
  assert.equal((await fetch(url, { headers: { "x-slipway-forwarded": "1" } })).status, 503);
  assert.equal((await fetch(url, { headers: { "x-slipway-pid": "0" } })).status, 421);
  assert.equal((await fetch(`${url}/readyz`)).headers.get("x-slipway-role"), "standby");
  assert.deepEqual(
    leader.received.map(({ authorization }) => authorization),
    [undefined, "Bearer other", "Bearer of-term"],
  );
  assert.equal(leader.received[0]?.host, new URL(url).host);
});
