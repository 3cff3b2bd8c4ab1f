/** Tests HTTP/2 exchanges against a real server: how many connections they use and how those connections close. */

import assert from "node:assert/strict";
import { constants } from "node:http2";
import { createServer, type Socket } from "node:net";
import { afterEach, describe, it } from "node:test";

import { freePort, until } from "@holdfast/testkit";

import { listen } from "../../../base/http/testing/loopback.ts";
import { invokerNetworkRules } from "../egress-rules.ts";
import { EndpointResolver } from "../endpoint-address.ts";
import { anyAddress } from "../testing/session-harness.ts";
import { TcpProxy } from "../testing/tcp-proxy.ts";
import { Http2Transport } from "./http2-transport.ts";
import { ManualClock } from "./testing/manual-clock.ts";
import { openExchange, type RecordedExchange } from "./testing/recorded-exchange.ts";
import { ScriptedRestate } from "./testing/scripted-restate.ts";

const PING_INTERVAL_MS = 40_000;
const PING_TIMEOUT_MS = 20_000;

const clock = new ManualClock();
const toClose: Array<() => unknown> = [];

/** Call this in each suite. Hooks registered outside a suite would apply to the tests of every file. */
function closeAfterEachTest(): void {
  afterEach(async () => {
    for (const close of toClose.splice(0).reverse()) await close();
  });
}

async function serve(settings = {}): Promise<ScriptedRestate> {
  const endpoint = await ScriptedRestate.listen(settings);
  toClose.push(() => endpoint.close());
  endpoint.onAttempt = (attempt) => attempt.answer();
  return endpoint;
}

function dial(url: string, addresses: EndpointResolver = anyAddress()): Http2Transport {
  const transport = new Http2Transport({ clock, base: new URL(url), addresses });
  toClose.push(() => transport.close());
  return transport;
}

async function balance(...urls: readonly string[]): Promise<TcpProxy> {
  const balancer = await TcpProxy.listen(urls.map((url) => Number(new URL(url).port)));
  toClose.push(() => balancer.close());
  return balancer;
}

const headed = (heard: readonly RecordedExchange[]): number =>
  heard.filter(({ events }) => events.includes("head 200")).length;

async function answered(transport: Http2Transport): Promise<RecordedExchange> {
  const heard = openExchange(transport);
  await until(() => headed([heard]) === 1, "the answer");
  return heard;
}

describe("exchanges over HTTP/2", () => {
  closeAfterEachTest();

  it("share one connection at low concurrency", async () => {
    const endpoint = await serve();
    const transport = dial(endpoint.url);
    for (let count = 0; count < 20; count++) {
      const heard = await answered(transport);
      heard.exchange.cancel();
    }
    assert.equal(endpoint.connections, 1);
    assert.ok(transport.isReachable);
  });

  it("use more connections at higher concurrency, and so reach every process behind a load balancer", async () => {
    const replicas = [await serve(), await serve()];
    const transport = dial((await balance(...replicas.map(({ url }) => url))).url);
    const heard = Array.from({ length: 200 }, () => openExchange(transport));
    await until(() => headed(heard) === 200, "all answers");
    const connections = replicas.reduce((sum, one) => sum + one.connections, 0);
    assert.ok(connections >= 10 && connections <= 20, `${connections} connections`);
    for (const { attempts } of replicas) assert.ok(attempts.length >= 60, `${attempts.length} of 200`);
  });

  it("are not lost when an additional connection fails to open", async () => {
    const endpoint = await serve();
    const balancer = await balance(endpoint.url);
    const transport = dial(balancer.url);
    await answered(transport);
    balancer.targets = [await freePort()];
    const heard = Array.from({ length: 50 }, () => openExchange(transport));
    await until(() => headed(heard) === 50, "all answers");
    assert.equal(endpoint.connections, 1);
    assert.ok(transport.isReachable);
    const passedOn = balancer.recorded.length;
    heard.push(openExchange(transport));
    await until(() => headed(heard) === 51, "one more answer");
    assert.equal(balancer.recorded.length, passedOn, "that is not tried each time");
  });

  it("move to a new connection after a while, without waiting for it to open", async () => {
    const replicas = [await serve(), await serve()] as const;
    const balancer = await balance(...replicas.map(({ url }) => url));
    const transport = dial(balancer.url);
    const long = await answered(transport);
    clock.elapsedMs += 30_000;
    const meanwhile = await answered(transport);
    assert.equal(replicas[0].attempts.length, 2);
    await until(() => replicas[1].connections === 1, "the new connection");
    while (replicas[1].attempts.length === 0) {
      const next = await answered(transport);
      next.exchange.cancel();
    }
    assert.equal(replicas[0].sessions.size, 1, "what is under way is left to its end");
    meanwhile.exchange.cancel();
    long.exchange.cancel();
    await until(() => replicas[0].sessions.size === 0, "the end of the old connection");
  });

  it("open another connection instead of waiting for each other", async () => {
    const endpoint = await serve({ maxConcurrentStreams: 4 });
    const transport = dial(endpoint.url);
    const heard = Array.from({ length: 10 }, () => openExchange(transport));
    await until(() => headed(heard) === 10, "all answers");
    assert.equal(endpoint.connections, 3);
    for (const { exchange } of heard) exchange.cancel();
    await until(() => endpoint.attempts.every(({ closedWith }) => closedWith !== undefined), "their ends");
    await answered(transport);
    assert.equal(endpoint.connections, 3);
  });

  it("fail with the reason if the endpoint accepts no streams", async () => {
    const endpoint = await serve({ maxConcurrentStreams: 0 });
    const { events } = openExchange(dial(endpoint.url));
    await until(() => events.length > 0, "the refusal");
    assert.match(events.join(), /^broken unreached: the endpoint does not accept streams/);
  });

  it("finish on a connection that the endpoint has closed to new streams", async () => {
    const endpoint = await serve();
    const transport = dial(endpoint.url);
    const first = await answered(transport);
    for (const session of endpoint.sessions) {
      session.goaway();
      // The reply to the ping confirms that the client has read the GOAWAY.
      await new Promise((resolve) => void session.ping(resolve));
    }
    await answered(transport);
    assert.equal(endpoint.connections, 2);
    endpoint.attempts[0]?.stream.end("last words");
    await until(() => first.events.includes("end"), "the end of the first");
    assert.deepEqual(first.events, ["head 200", "data 10", "end"]);
  });

  it("fail when their connection breaks, and the next exchange gets a new connection", async () => {
    const endpoint = await serve();
    const transport = dial(endpoint.url);
    const first = await answered(transport);
    for (const session of endpoint.sessions) session.destroy();
    await until(() => first.events.length === 2, "its break");
    assert.match(first.events.at(-1) ?? "", /^broken reached: /);
    await answered(transport);
  });

  it("never start if they are cancelled while waiting", async () => {
    const endpoint = await serve();
    const transport = dial(endpoint.url);
    const given = openExchange(transport);
    given.exchange.cancel();
    await answered(transport);
    assert.deepEqual([given.events, endpoint.attempts.length], [[], 1]);
  });

  it("fail individually if they have headers that HTTP/2 forbids", async () => {
    const endpoint = await serve();
    const transport = dial(endpoint.url);
    const { events } = openExchange(transport, { headers: { connection: "close" } });
    await until(() => events.length > 0, "the refusal");
    assert.match(events.join(), /ERR_HTTP2_INVALID_CONNECTION_HEADERS/);
    await answered(transport);
  });
});

describe("an HTTP/2 connection", () => {
  closeAfterEachTest();

  it("is pinged while in use and closed when idle", async () => {
    const endpoint = await serve();
    const transport = dial(endpoint.url);
    const heard = await answered(transport);
    clock.runOut(PING_INTERVAL_MS);
    await until(() => clock.waits.includes(PING_INTERVAL_MS), "the answer to the ping");
    assert.ok(!clock.waits.includes(PING_TIMEOUT_MS));
    heard.exchange.cancel();
    await until(() => endpoint.attempts[0]?.closedWith === constants.NGHTTP2_CANCEL, "the end of the stream");
    // The connection was in use during this interval, so it is pinged once more.
    clock.runOut(PING_INTERVAL_MS);
    await until(() => clock.waits.includes(PING_INTERVAL_MS), "the answer to the second ping");
    clock.runOut(PING_INTERVAL_MS);
    await until(() => endpoint.sessions.size === 0, "the end of the connection");
    assert.ok(transport.isReachable);
  });

  it("fails, along with its streams, if the peer stops responding", async () => {
    const endpoint = await serve();
    const transport = dial(endpoint.url);
    const heard = await answered(transport);
    clock.runOut(PING_INTERVAL_MS);
    clock.runOut(PING_TIMEOUT_MS);
    await until(() => heard.events.length === 2, "the break");
    assert.match(heard.events.at(-1) ?? "", /^broken reached: .*(did not respond to a PING|reset)/);
  });

  const strangers: ReadonlyArray<{ readonly name: string; readonly welcome: (socket: Socket) => void }> = [
    { name: "closes it", welcome: (socket) => socket.destroy() },
    { name: "speaks HTTP/1.1", welcome: (socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n") },
    { name: "sends noise", welcome: (socket) => socket.end(Buffer.alloc(100, 0xa5)) },
  ];
  for (const { name, welcome } of strangers) {
    it(`is never established to a server that ${name}`, async () => {
      const transport = dial(await stranger(welcome));
      const { events } = openExchange(transport);
      await until(() => events.length > 0, "the refusal");
      assert.match(events.join(), /^broken unreached: /);
      assert.ok(!transport.isReachable);
    });
  }

  it("times out if the server sends nothing", async () => {
    const { events } = openExchange(dial(await stranger(() => {})));
    await until(() => clock.waits.includes(10_000), "the attempt to connect");
    clock.runOut(10_000);
    await until(() => events.length > 0, "the end of patience");
    assert.deepEqual(events, ["broken unreached: the HTTP/2 connection timed out after 10000 ms"]);
  });

  it("is never opened to a denied address, whether given as an IP address or a host name", async () => {
    const rules = invokerNetworkRules({ allowed: [], denied: ["127.0.0.0/8", "::1/128"] });
    const endpoint = await serve();
    for (const host of ["127.0.0.1", "localhost"]) {
      const url = endpoint.url.replace("127.0.0.1", host);
      const { events } = openExchange(dial(url, new EndpointResolver(rules)));
      await until(() => events.length > 0, "the refusal");
      assert.match(events.join(), /^broken unreached: This server does not connect to/);
    }
    assert.equal(endpoint.connections, 0);
  });
});

async function stranger(welcome: (socket: Socket) => void): Promise<string> {
  const { url, close } = await listen(createServer(welcome));
  toClose.push(close);
  return url;
}
