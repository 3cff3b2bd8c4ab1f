import assert from "node:assert/strict";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect } from "node:net";
import { after, test } from "node:test";

import {
  decodeRunningStepsFrame,
  decodeSessionEndReason,
  FrameType,
  INITIAL_SESSION_CREDIT_BYTES,
  MANIFEST_MEDIA_TYPE,
  MessageType,
  NATIVE_TRANSPORT_PATH,
  NATIVE_UPGRADE_TOKEN,
  LEADER_TERM_HEADER,
} from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import type { ServedEndpoint, ServeOptions } from "../node-options.ts";
import { service } from "../services/service.ts";
import { NativeClient, upgradeRequest } from "../testing/native-client.ts";
import { requireNodeVersion, serve } from "./serve.ts";

const tested = service("tested", {
  echo: async (_ctx, text: string) => text,
  large: async (ctx) =>
    (await Promise.all([1, 2, 3].map((n) => ctx.run(`large ${n}`, () => "x".repeat(700_000))))).length,
  waits: async (ctx) => ctx.awakeable().promise,
  slow: async (ctx) =>
    ctx.run(
      "slow",
      ({ signal }) =>
        new Promise((resolve) => signal.addEventListener("abort", () => resolve(stopped.push("slow")))),
    ),
});
const stopped: string[] = [];

const endpoints: ServedEndpoint[] = [];
const clients: NativeClient[] = [];
after(async () => {
  for (const client of clients) client.socket.destroy();
  await Promise.all(endpoints.map((endpoint) => endpoint.close()));
});

async function start(options: Partial<ServeOptions> = {}): Promise<ServedEndpoint> {
  const endpoint = await serve({ services: [tested], port: 0, log: () => {}, ...options });
  endpoints.push(endpoint);
  return endpoint;
}

async function dial(endpoint: ServedEndpoint, engine?: string): Promise<NativeClient> {
  const client = await NativeClient.dial(endpoint.url, engine);
  clients.push(client);
  return client;
}

test("serves discovery and health, and rejects other requests", async () => {
  const { url } = await start({ basePath: "/app" });
  const discovery = await fetch(`${url}/discover`);
  assert.equal(discovery.headers.get("content-type"), MANIFEST_MEDIA_TYPE);
  const manifest = (await discovery.json()) as {
    wires: unknown;
    services: Array<{ name: string; handlers: unknown[] }>;
  };
  assert.deepEqual(
    [manifest.wires, manifest.services[0]?.name, manifest.services[0]?.handlers.length],
    [["native"], "tested", 4],
  );
  assert.deepEqual(await (await fetch(`${url}/health`)).json(), { status: "ok" });
  assert.equal((await fetch(`${url}/other`)).status, 404);
  assert.equal((await fetch(`${new URL(url).origin}/discover`)).status, 404);
  assert.equal((await fetch(`${url}/discover`, { method: "POST" })).status, 405);
  const call = await fetch(`${url}/tested/echo`, { method: "POST" });
  assert.match((await call.json()).message, /Send calls to the server's ingress/);
});

test("the error for a port that is in use states the next action and keeps its code", async () => {
  const { port } = await start();
  await assert.rejects(start({ port }), {
    code: "EADDRINUSE",
    syscall: "listen",
    port,
    message: new RegExp(`port ${port} on 127.0.0.1 is already in use .* pass a different .port.`),
  });
});

test("normalizes leading and trailing slashes in the base path", async () => {
  for (const basePath of ["app", "/app/", "//app"]) {
    const { url } = await start({ basePath });
    assert.equal(new URL(url).pathname, "/app");
    assert.equal((await fetch(`${url}/health`)).status, 200);
  }
  assert.equal(new URL((await start({ basePath: "/" })).url).pathname, "/");
});

test("rejects an invalid limit at startup", async () => {
  for (const name of ["sessionsMax", "frameBytesMax", "messageBytesMax"]) {
    for (const wrong of [Number.NaN, -1, 0, "many"]) {
      await assert.rejects(start({ [name]: wrong }), {
        name: "TypeError",
        message: new RegExp(`${name} must be .*(at least|minimum) 1.* is "?${wrong}`),
      });
    }
  }
});

test("rejects an upgrade to another protocol or path, with a reason", async () => {
  const { url } = await start();
  for (const [protocol, path, status] of [
    ["websocket", "/holdfast/v1", 426],
    ["holdfast/1", "/elsewhere", 404],
  ] as const) {
    const [response] = (await once(upgradeRequest(url, protocol, path), "response")) as [IncomingMessage];
    assert.equal(response.statusCode, status);
    response.resume();
  }
});

test("closes even if a rejected client keeps its connection open", async () => {
  const endpoint = await start();
  const { host, port } = new URL(endpoint.url);
  const guest = connect({ host: "127.0.0.1", port: Number(port), allowHalfOpen: true });
  guest.write(
    `GET /elsewhere HTTP/1.1\r\nhost: ${host}\r\nconnection: upgrade\r\nupgrade: holdfast/1\r\n\r\n`,
  );
  const [answer] = (await once(guest, "data")) as [Buffer];
  assert.match(answer.toString(), /^HTTP\/1.1 404 /);
  guest.write("and more");
  await endpoint.close();
  guest.destroy();
});

test("sends its instance id to an engine that requests it, and reports its executing steps first", async () => {
  const endpoint = await start();
  const [silent, ...curious] = [
    await dial(endpoint),
    await dial(endpoint, "engine"),
    await dial(endpoint, "engine"),
    await dial(await start(), "engine"),
  ];
  assert.equal(silent?.instance, undefined);
  const [name, again, other] = curious.map(({ instance }) => instance);
  assert.match(String(name), /^[\w-]{22}$/);
  assert.equal(again, name);
  assert.notEqual(other, name);
  for (const client of [silent, ...curious]) await client.ping();
  assert.deepEqual(
    [silent, ...curious].map((client) => client?.frames.map(({ type }) => type)),
    [[FrameType.Pong], ...curious.map(() => [FrameType.AtWork, FrameType.Pong])],
  );
});

test("reports to a restarted engine the attempts that are still open on its old connection", async () => {
  const endpoint = await start();
  const before = await dial(endpoint, "first life");
  // The step functions that other tests have left running in this process are reported too.
  const invocationId = `inv_1${"7".repeat(33)}`;
  before.open(1, { service: "tested", handler: "waits", input: undefined, invocationId });
  await before.ping();
  const told = async (engine: string): Promise<readonly string[]> => {
    const client = await dial(endpoint, engine);
    await until(() => client.frame(FrameType.AtWork) !== undefined);
    return decodeRunningStepsFrame(client.frame(FrameType.AtWork)?.body ?? new Uint8Array(0)).invocationIds;
  };
  assert.equal((await told("first life")).includes(invocationId), false);
  assert.equal((await told("second life")).includes(invocationId), true);
});

test("accepts nothing from an engine after another server has taken over its log", async () => {
  const endpoint = await start();
  const client = async (term?: string): Promise<NativeClient> => {
    const dialled = await NativeClient.dial(endpoint.url, "engine", term);
    clients.push(dialled);
    return dialled;
  };
  const [old, other, alone] = [await client("log-a 3"), await client("log-b 1"), await client()];
  const closed = once(old.socket, "close");
  await client("log-a 4");
  await closed;
  const { status } = await refusedUpgrade(endpoint.url, "log-a 3");
  assert.equal(status, 409);
  for (const each of [other, alone]) await each.ping();
});

async function refusedUpgrade(url: string, term: string): Promise<{ readonly status: number | undefined }> {
  const asking = { [LEADER_TERM_HEADER]: term };
  const upgrade = upgradeRequest(url, NATIVE_UPGRADE_TOKEN, NATIVE_TRANSPORT_PATH, asking);
  const [answer] = (await once(upgrade, "response")) as [IncomingMessage];
  answer.resume();
  return { status: answer.statusCode };
}

test("responds to pings, even with no open session", async () => {
  const client = await dial(await start());
  client.writer.appendPing(new Uint8Array([1, 2, 3]));
  client.flush();
  await until(() => client.frame(FrameType.Pong) !== undefined);
  assert.deepEqual([...(client.frame(FrameType.Pong)?.body ?? [])], [1, 2, 3]);
});

test("blocks a session that has used up its credit until it receives more", async () => {
  const client = await dial(await start());
  client.open(1, { service: "tested", handler: "large", input: undefined });
  const proposals = (): number =>
    client.messages(1).filter(({ type }) => type === MessageType.ProposeRunCompletion).length;
  await until(() => proposals() === 2);
  await client.ping();
  assert.equal(proposals(), 2, "the third is more than the session may have under way");
  client.writer.appendCredit(1, INITIAL_SESSION_CREDIT_BYTES);
  client.flush();
  await until(() => proposals() === 3);
});

test("returns credit for received bytes", async () => {
  const client = await dial(await start());
  client.open(1, { service: "tested", handler: "echo", input: "x".repeat(INITIAL_SESSION_CREDIT_BYTES / 2) });
  await until(() => client.frame(FrameType.Credit) !== undefined);
});

test("aborts the steps of a closed session, and reports an unknown handler", async () => {
  const client = await dial(await start());
  client.open(1, { service: "tested", handler: "slow", input: undefined });
  await until(() => client.messages(1).length === 1);
  client.writer.appendCloseSession(1, "killed");
  client.flush();
  await until(() => stopped.length === 1);

  client.open(2, { service: "tested", handler: "gone", input: undefined });
  await until(() => client.messages(2).length === 1);
  const [error] = client.messages(2);
  assert.ok(error?.type === MessageType.Error);
  assert.equal(error.code, 690);
  assert.match(
    error.message,
    /this endpoint serves no handler "tested\/gone"/,
    "released servers match this phrase",
  );
});

test("rejects sessions beyond sessionsMax, naming the option, and keeps the others running", async () => {
  const client = await dial(await start({ sessionsMax: 1 }));
  client.open(1, { service: "tested", handler: "waits", input: undefined });
  client.open(2, { service: "tested", handler: "echo", input: "x" });
  await until(() => client.frame(FrameType.CloseSession) !== undefined);
  const refused = client.frame(FrameType.CloseSession);
  assert.equal(refused?.session, 2);
  assert.match(decodeSessionEndReason(refused.body), /sessionsMax/);
});

test("closes only the affected connection when it receives invalid frames", async () => {
  const endpoint = await start();
  const warned: unknown[] = [];
  const { warn } = console;
  console.warn = (...texts: unknown[]) => void warned.push(texts);
  try {
    const client = await dial(endpoint);
    client.socket.write("GET / HTTP/1.1\r\nHost: not a frame\r\n\r\n");
    await until(() => client.isClosed);
  } finally {
    console.warn = warn;
  }
  assert.equal(warned.length, 1);
  const next = await dial(endpoint);
  next.open(1, { service: "tested", handler: "echo", input: "still here" });
  await until(() => next.messages(1).length === 2);
});

test("on close, sends GoAway, suspends waiting attempts and aborts those that do not finish", async () => {
  const endpoint = await start({ drainTimeout: "50ms" });
  const client = await dial(endpoint);
  client.open(1, { service: "tested", handler: "waits", input: undefined });
  client.open(2, { service: "tested", handler: "slow", input: undefined });
  await until(() => client.messages(2).length === 1);
  const before = stopped.length;
  await endpoint.close();
  await until(() => client.isClosed);
  assert.ok(client.frame(FrameType.GoAway));
  assert.equal(client.messages(1).at(-1)?.type, MessageType.Suspension);
  assert.equal(client.frame(FrameType.CloseSession)?.session, 2);
  assert.equal(stopped.length, before + 1);
});

test("rejects an old Node version with upgrade instructions", () => {
  requireNodeVersion("24.1.0");
  assert.throws(
    () => requireNodeVersion("18.20.8"),
    /requires Node 20 or later to serve handlers, but this is Node 18\.20\.8\. Install/,
  );
});

test("rejects an invalid or duplicate definition at startup", async () => {
  await assert.rejects(serve({ services: [{} as never], port: 0 }), /services\[0\] is not a definition/);
  await assert.rejects(serve({ services: [tested, tested], port: 0 }), /Two definitions are named "tested"/);
});
