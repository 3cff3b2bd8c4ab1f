import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { describe, it, type TestContext } from "node:test";

import { until } from "@holdfast/testkit";

import { listenOptions, send } from "../../ingress/testing/ingress-harness.ts";
import { HttpServer } from "./http-server.ts";
import { HttpStartupGate } from "./readiness-gate.ts";
import { sendJson } from "./response.ts";

const STARTING = "it is loading its data";

let notAlive: string | undefined;
let notReady: string | undefined;
let gate: HttpStartupGate;
let server: HttpServer;
const served: string[] = [];

async function start(t: TestContext): Promise<void> {
  notAlive = undefined;
  notReady = STARTING;
  served.length = 0;
  gate = new HttpStartupGate(
    "admin",
    { whyNotAlive: () => notAlive, whyNotReady: () => notReady },
    assert.fail,
  );
  server = await HttpServer.listen({
    ...listenOptions(gate.handle),
    source: "admin",
    connectionsMax: 1_000,
  });
  t.after(() => server.close());
}

function open(): void {
  notReady = undefined;
  gate.open((req, res) => {
    served.push(req.url ?? "");
    sendJson(res, 200, "served");
  });
}

function ask(path: string, init: RequestInit = {}) {
  return send(server.url + path, { method: "GET", ...init });
}

describe("probes", () => {
  it("distinguish a starting, a ready and a failed server", async (t) => {
    await start(t);
    const statuses = async () => [(await ask("/livez")).status, (await ask("/readyz")).status];
    assert.deepEqual(await statuses(), [200, 503]);
    open();
    assert.deepEqual(await statuses(), [200, 200]);
    notAlive = notReady = "its log cannot be written";
    assert.deepEqual(await statuses(), [503, 503]);
    assert.deepEqual(served, []);
  });

  it("report the reason in a sentence", async (t) => {
    await start(t);
    const { json, headers } = await ask("/readyz");
    assert.deepEqual(
      [json.error, json.message, headers.get("retry-after")],
      ["not-ready", `The server is not accepting work: ${STARTING}`, "1"],
    );
  });

  it("accept only GET and HEAD", async (t) => {
    await start(t);
    const head = (path: string) => fetch(server.url + path, { method: "HEAD" });
    const rejected = await head("/readyz");
    assert.deepEqual([rejected.status, await rejected.text()], [503, ""]);
    assert.equal((await head("/livez")).status, 200);
    const { status, headers } = await ask("/livez", { method: "POST" });
    assert.deepEqual([status, headers.get("allow")], [405, "GET, HEAD"]);
  });
});

describe("requests before the server is ready", () => {
  it("wait, and are served once it is ready", async (t) => {
    await start(t);
    const responses = [ask("/deployments"), ask("/Greeter/greet", { method: "POST", body: "1" })];
    while ((await ask("/health?counts=true")).status !== 503);
    assert.deepEqual(served, []);
    open();
    assert.deepEqual(
      (await Promise.all(responses)).map(({ json }) => json),
      ["served", "served"],
    );
  });

  it("are dropped if their client has disconnected", async (t) => {
    await start(t);
    const client = new AbortController();
    const gone = request(`${server.url}/Greeter/greet`, { method: "POST", signal: client.signal }).end();
    const stays = ask("/deployments");
    await until(() => server.use.connections === 2);
    client.abort();
    await once(gone, "error");
    await until(() => server.use.connections === 1);
    open();
    await stays;
    assert.deepEqual(served, ["/deployments"]);
  });

  it("are rejected once a few hundred are waiting", async (t) => {
    await start(t);
    let rejected = 0;
    const responses = Array.from({ length: 300 }, async () => {
      const { status } = await ask("/deployments");
      if (status === 503) rejected += 1;
    });
    await until(() => rejected === 44);
    open();
    await Promise.all(responses);
    assert.deepEqual([rejected, served.length], [44, 256]);
  });
});
