import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { test } from "node:test";

import { fetchHandler, service, toNodeHandler, type FetchHandlerOptions } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { listen } from "../../base/http/testing/loopback.ts";
import { RequestSigner } from "./request-signer.ts";
import { quickRetries, SessionWorld } from "./testing/session-harness.ts";

const identity = generateKeyPairSync("ed25519").privateKey;
const identityKeys = [new RequestSigner(identity, Date.now).publicKey];
const basePath = "/shop/api/holdfast";
const flow = service("flow", { go: (ctx, text: string) => ctx.run("measure", () => text.length) });

const withoutSlash = (path: string): string => path.replace(/\/$/, "");

/** Imitates Next.js with `basePath: "/shop"` and `trailingSlash`. A single failed attempt pauses an invocation. */
async function openApp(options: FetchHandlerOptions, http = "1.1") {
  const app = {
    handle: fetchHandler([flow], options),
    canonicalPath: (path: string) => `${withoutSlash(path)}/`,
    redirects: 0,
  };
  const handle = toNodeHandler(async (request) => {
    const { pathname, search } = new URL(request.url);
    const path = app.canonicalPath(pathname);
    if (path !== pathname) {
      app.redirects += 1;
      return new Response(path, { status: 308, headers: { location: path + search } });
    }
    const nextUrl = new URL(request.url.replace("/shop", ""));
    return await app.handle(Object.assign(new Request(nextUrl, request), { nextUrl }));
  });
  const listener = (request, response): void => void handle(request, response);
  const server = await listen(http === "2" ? createHttp2Server(listener) : createServer(listener));
  const url = `${server.url}${basePath}?zone=a`;
  const world = await SessionWorld.open({ ...server, url, identity }, { settings: quickRetries(1) });
  app.redirects = 0;
  const pauseReason = async (): Promise<string> => {
    const { invocationId } = await world.client.send(flow.go, "");
    await until(() => world.status(invocationId) === "paused", "the pause");
    return world.reason(invocationId);
  };
  return Object.assign(app, { world, url, pauseReason, [Symbol.asyncDispose]: () => world.close() });
}

for (const [options, http] of [
  [{}, "1.1"],
  [{ basePath, identityKeys }, "1.1"],
  [{ basePath, identityKeys }, "2"],
] as const) {
  test(`attempts are redirected once per change of the trailing slash: HTTP/${http}, options [${Object.keys(options).join()}]`, async () => {
    await using app = await openApp(options, http);
    assert.equal(await app.world.client.call(flow.go, "x".repeat(900_000)), 900_000);
    assert.equal(await app.world.client.call(flow.go, "x"), 1);
    assert.equal(app.redirects, 1);
    app.canonicalPath = withoutSlash;
    assert.equal(await app.world.client.call(flow.go, "x"), 1);
    assert.equal(app.redirects, 2);
  });
}

test("other redirects are not followed, and a loop ends", async () => {
  await using app = await openApp({});
  const { host } = new URL(app.url);
  for (const [canonicalPath, requests] of [
    [() => "/login/", 1],
    [(path: string) => `https://${host}${path}/`, 1],
    [(path: string) => (path.endsWith("/") ? withoutSlash(path) : `${path}/`), 2],
  ] as const) {
    Object.assign(app, { canonicalPath, redirects: 0 });
    await assert.rejects(app.world.engine.discover(app.url, {}), /status 308.*Register the final URL/);
    assert.match(await app.pauseReason(), /returned 308/);
    assert.equal(app.redirects, 2 * requests);
  }
});

test("discovery and attempts report why the endpoint rejected the signature", async () => {
  await using app = await openApp({});
  for (const [options, reason] of [
    [{ identityKeys }, /401: the key is trusted.*set the basePath option/],
    [{ identityKeys: [], basePath }, /401: .*add this server's key/],
    [{ identityKeys, basePath, identityAuthorities: [] }, /401: .*identityAuthorities/],
  ] as const) {
    app.handle = fetchHandler([flow], options);
    await assert.rejects(app.world.engine.discover(app.url, {}), reason);
    assert.match(await app.pauseReason(), reason);
  }
});
