/** Tests that a client without the engine's key cannot run handlers that trust only that key. */

import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { createServer, request, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { test, type TestContext } from "node:test";

import {
  encodeValue,
  FrameWriter,
  MessageType,
  NATIVE_TRANSPORT_PATH,
  NATIVE_UPGRADE_TOKEN,
  SIGNATURE_HEADER,
} from "@holdfast/protocol";
import { serve, service, type ServedEndpoint, type ServeOptions } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { listen } from "../../base/http/testing/loopback.ts";
import { RequestSigner } from "./request-signer.ts";
import { START } from "./testing/scripted-endpoint.ts";
import { quickRetries, SessionWorld, settle } from "./testing/session-harness.ts";
import { TcpProxy, type Tampering } from "./testing/tcp-proxy.ts";

const identity = generateKeyPairSync("ed25519").privateKey;
const signer = new RequestSigner(identity, Date.now);
const paid: number[] = [];
const payments = service("payments", {
  pay: async (ctx, amount: number) => ctx.run("pay", () => paid.push(amount)),
});

async function start(t: TestContext, options: Partial<ServeOptions> = {}): Promise<ServedEndpoint> {
  paid.length = 0;
  const endpoint = await serve({
    services: [payments],
    port: 0,
    drainTimeout: "1ms",
    identityKeys: [signer.publicKey],
    ...options,
  });
  t.after(() => endpoint.close());
  return endpoint;
}

/** Returns an engine that reaches the endpoint through a proxy that can tamper with the traffic. */
async function worldThrough(t: TestContext, endpoint: ServedEndpoint, tampering: Tampering) {
  const proxy = await TcpProxy.listen([endpoint.port], tampering);
  const world = await SessionWorld.open(
    { url: proxy.url, identity, close: () => proxy.close() },
    { settings: quickRetries(3) },
  );
  t.after(() => world.close());
  return { proxy, world };
}

/** Returns frames that would run `payments/pay` with this amount. */
function forgedCall(amount: number): Uint8Array {
  const writer = new FrameWriter();
  writer.appendMessage(1000, { ...START, service: "payments", handler: "pay" });
  writer.appendMessage(1000, { type: MessageType.Input, headers: [], value: encodeValue(amount) });
  return writer.take();
}

function upgrade(
  url: string,
  headers: Readonly<Record<string, string>>,
  path = NATIVE_TRANSPORT_PATH,
): Promise<number> {
  const { hostname, port } = new URL(url);
  const asked = request({
    hostname,
    port,
    path,
    headers: { connection: "Upgrade", upgrade: NATIVE_UPGRADE_TOKEN, ...headers },
    agent: false,
  });
  asked.end();
  return new Promise((resolve, reject) => {
    asked.on("error", reject);
    asked.on("response", (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    asked.on("upgrade", (response, socket) => {
      socket.destroy();
      resolve(response.statusCode ?? 0);
    });
  });
}

function signedUpgrade(url: string, path = NATIVE_TRANSPORT_PATH): Readonly<Record<string, string>> {
  return signer.signUpgrade({ method: "GET", authority: new URL(url).host, path }, "dp_1").headers;
}

test("unsigned requests can read the health check but cannot get the manifest or open a connection", async (t) => {
  const { url } = await start(t);
  const discovery = await fetch(`${url}/discover`);
  assert.equal(discovery.status, 401);
  const response = await discovery.text();
  assert.match(response, /identityKeys: the request is not signed/);
  assert.doesNotMatch(response, /payments/);
  assert.equal(await upgrade(url, {}), 401);
  assert.equal((await fetch(`${url}/health`)).status, 200);
});

test("a signed upgrade is valid only once, and only for its own path and authority", async (t) => {
  const { url } = await start(t, { basePath: "/app" });
  const other = await start(t);
  const headers = signedUpgrade(url, `/app${NATIVE_TRANSPORT_PATH}`);
  assert.equal(await upgrade(url, headers, `/app${NATIVE_TRANSPORT_PATH}?more`), 401);
  assert.equal(await upgrade(other.url, headers), 401);
  assert.equal(await upgrade(other.url, headers, NATIVE_TRANSPORT_PATH), 401);
  assert.equal(await upgrade(url, headers, `/app${NATIVE_TRANSPORT_PATH}`), 101);
  assert.equal(await upgrade(url, headers, `/app${NATIVE_TRANSPORT_PATH}`), 401);
});

test("a signature for discovery cannot open a connection", async (t) => {
  const { url } = await start(t);
  const { host } = new URL(url);
  const forDiscovery = signer.sign({ method: "GET", authority: host, path: "/discover" });
  assert.equal(await upgrade(url, forDiscovery), 401);
  const withoutChannel = signer.sign({ method: "GET", authority: host, path: NATIVE_TRANSPORT_PATH });
  assert.equal(await upgrade(url, withoutChannel), 401);
  assert.equal((await fetch(`${url}/discover`, { headers: forDiscovery })).status, 200);
  assert.equal((await fetch(`${url}/discover`, { headers: forDiscovery })).status, 401);
});

test("frames that a proxy injects between the engine's frames are not executed", async (t) => {
  const warned = t.mock.method(console, "warn", () => {});
  const endpoint = await start(t);
  let injected = 0;
  const { world } = await worldThrough(t, endpoint, {
    // The first chunk is the upgrade. The first record on the first connection is the engine's call.
    toHandler: (chunk, count) => {
      if (count === 0 || injected > 0) return chunk;
      injected += 1;
      return Buffer.concat([chunk, forgedCall(1_000_000)]);
    },
  });
  await world.client.call(payments.pay, 5);
  await until(() => warned.mock.callCount() > 0, "the connection is given up");
  assert.equal(injected, 1);
  assert.ok(!paid.includes(1_000_000));
  assert.ok(paid.every((amount) => amount === 5));
});

test("a call that is modified in transit does not run with the modification", async (t) => {
  t.mock.method(console, "warn", () => {});
  const endpoint = await start(t);
  let changed = 0;
  const { world } = await worldThrough(t, endpoint, {
    toHandler: (chunk, count) => {
      const at = chunk.indexOf("12345");
      if (count === 0 || at < 0 || changed > 0) return chunk;
      changed += 1;
      const other = Buffer.from(chunk);
      other.write("99999", at);
      return other;
    },
  });
  await world.client.call(payments.pay, 12345);
  assert.equal(changed, 1);
  assert.deepEqual([...new Set(paid)], [12345]);
});

test("a recorded connection cannot be replayed to the endpoint, even after the endpoint restarts", async (t) => {
  t.mock.method(console, "warn", () => {});
  const first = await start(t);
  const { proxy, world } = await worldThrough(t, first, {});
  await world.client.call(payments.pay, 7);
  assert.deepEqual(paid, [7]);
  const recorded = proxy.recorded.find((chunks) => /^upgrade: /im.test(String(chunks[0])));
  assert.ok(recorded && recorded.length > 1);

  assert.match(await play(first.url, recorded), /^HTTP\/1\.1 401 /);
  await first.close();
  // The new endpoint has not seen the nonce and the signature has not expired, but its key share is different.
  const second = await start(t);
  assert.match(await play(second.url, recorded), /^HTTP\/1\.1 101 /);
  assert.deepEqual(paid, []);
});

async function play(url: string, chunks: readonly Buffer[]): Promise<string> {
  const socket = connect(Number(new URL(url).port), "127.0.0.1");
  let response = "";
  socket.on("data", (chunk: Buffer) => {
    response += chunk.toString("latin1");
  });
  socket.on("error", () => {}); // A "close" event follows.
  const [upgraded, ...records] = chunks;
  socket.write(upgraded ?? "");
  await until(() => response !== "" || socket.destroyed, "an answer");
  for (const chunk of records) if (!socket.destroyed) socket.write(chunk);
  await until(() => socket.destroyed || !response.startsWith("HTTP/1.1 101 "), "the end of the connection");
  await settle();
  socket.destroy();
  return response;
}

test("stripping the endpoint's key share does not downgrade the channel: unsealed frames are not executed", async (t) => {
  const warned = t.mock.method(console, "warn", () => {});
  const endpoint = await start(t);
  const { world } = await worldThrough(t, endpoint, {
    toEngine: (chunk) =>
      Buffer.from(chunk.toString("latin1").replace(/holdfast-channel: [^\r]*\r\n/, ""), "latin1"),
  });
  await world.client.send(payments.pay, 11);
  await until(() => warned.mock.callCount() > 0, "the connection is given up");
  assert.deepEqual(paid, []);
});

test("a proxy that sends the engine its own key share still cannot talk to the endpoint", async (t) => {
  const warned = t.mock.method(console, "warn", () => {});
  const endpoint = await start(t);
  const { publicKey } = generateKeyPairSync("x25519");
  const ownShare = publicKey.export({ format: "jwk" }).x ?? "";
  const { world } = await worldThrough(t, endpoint, {
    toEngine: (chunk) =>
      Buffer.from(chunk.toString("latin1").replace(/(holdfast-channel: )[^\r]*/, `$1${ownShare}`), "latin1"),
  });
  await world.client.send(payments.pay, 13);
  await until(() => warned.mock.callCount() > 0, "the connection is given up");
  assert.deepEqual(paid, []);
});

test("a malformed key share fails the connection attempt and reports the reason", async (t) => {
  const endpoint = await start(t);
  const { world } = await worldThrough(t, endpoint, {
    toEngine: (chunk) =>
      Buffer.from(chunk.toString("latin1").replace(/(holdfast-channel: )[^\r]*/, "$1AAAA"), "latin1"),
  });
  const { invocationId } = await world.client.send(payments.pay, 17);
  await until(() => world.reason(invocationId).includes("key share is malformed"), "the reason");
  assert.deepEqual(paid, []);
});

test("an untrusted engine reports the fix where the operator will see it", async (t) => {
  const endpoint = await start(t, { identityKeys: [new RequestSigner(identity, Date.now).publicKey] });
  await using world = await SessionWorld.open({ identity: generateKeyPairSync("ed25519").privateKey });
  await assert.rejects(world.engine.discover(endpoint.url, {}), /returned status 401/);
  const manifest = {
    sdk: "test",
    runtime: "node/24.0.0",
    wires: ["native" as const],
    services: [
      { name: "payments", kind: "service" as const, handlers: [{ name: "pay", kind: "plain" as const }] },
    ],
  };
  await world.register(endpoint.url, manifest);
  const { invocationId } = await world.client.send(payments.pay, 19);
  await until(() => /identityKeys/.test(world.reason(invocationId)), "the reason");
  assert.deepEqual(paid, []);
});

test("an endpoint without identity keys accepts signed requests like any other", async (t) => {
  paid.length = 0;
  const open = await serve({ services: [payments], port: 0, drainTimeout: "1ms" });
  t.after(() => open.close());
  const { world } = await worldThrough(t, open, {});
  await world.client.call(payments.pay, 23);
  assert.deepEqual(paid, [23]);
});

test("the signature is sent in one header and reveals no secret", async () => {
  const headers: IncomingMessage["headers"][] = [];
  await using server = await listen(
    createServer((asked, response) => {
      headers.push(asked.headers);
      response.writeHead(404).end();
    }),
  );
  await using world = await SessionWorld.open({ identity });
  await assert.rejects(world.engine.discover(server.url, {}), /404/);
  const secret = identity.export({ format: "jwk" }).d ?? "";
  assert.equal(typeof headers[0]?.[SIGNATURE_HEADER], "string");
  assert.ok(!JSON.stringify(headers).includes(secret));
});
