/** Tests `holdfast check URL` with a real server and running deployments. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import {
  decodeMessage,
  encodeReplayVerdict,
  FrameDecoder,
  FRAMES_MEDIA_TYPE,
  FrameWriter,
  MessageType,
} from "@holdfast/protocol";
import { fetchHandler, handler, serve, service, toNodeHandler } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";

import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { addressesOf, commandsWith } from "./testing/command-harness.ts";

const sleeps = async (ctx) => {
  await ctx.run("build", () => 1);
  await ctx.sleep("1d");
};
const waits = (ctx) => ctx.signal("approval");
const current = service("app", { sleeps, waits });

/** Starts a server with one suspended invocation of each handler of `current`. */
async function setUp(t) {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const serveCode = async (definition) => {
    const endpoint = await serve({ services: [definition], port: 0, log: () => {} });
    t.after(() => endpoint.close());
    return endpoint.url;
  };
  await client.admin.deployments.register({ url: await serveCode(current) });
  for (const ref of [current.sleeps, current.waits]) {
    const { invocationId } = await client.send(ref);
    await until(() => {
      server.engine.askToSuspend(invocationId);
      return server.engine.tables.invocations.get(invocationId).status === "suspended";
    });
  }
  return { client, serveCode, ...commandsWith(() => addressesOf(server)) };
}

/** Serves `current` with a deployment that replaces each of its verdicts with `verdict`. */
async function serveWithVerdict(t, verdict) {
  const inner = fetchHandler([current], { log: () => {} });
  const rewrite = async (request) => {
    const response = await inner(request);
    if (response.headers.get("content-type") !== FRAMES_MEDIA_TYPE) return response;
    const writer = new FrameWriter();
    for (const { type, session, body } of new FrameDecoder().push(await response.bytes()))
      if (type === MessageType.Error)
        writer.appendMessage(session, { ...decodeMessage(type, body), ...encodeReplayVerdict(verdict) });
    return new Response(writer.take(), { headers: { "content-type": FRAMES_MEDIA_TYPE } });
  };
  const handle = toNodeHandler(rewrite);
  const http = createServer((req, res) => void handle(req, res)).listen(0, "127.0.0.1");
  await once(http, "listening");
  t.after(() => http.close().closeAllConnections());
  return `http://127.0.0.1:${http.address().port}`;
}

test("check URL reports like a check of a file, and registers nothing", async (t) => {
  const { client, run, text, serveCode } = await setUp(t);
  assert.match(await text("check", await serveCode(current)), /2 compatible, 0 incompatible, 0 unknown/);

  const nightly = handler({ schedule: { cron: "0 2 * * *" } }, () => {});
  const replaced = (ctx) => ctx.run("backup", () => 1);
  const changed = await serveCode(service("app", { sleeps: replaced, nightly }));
  const { code, stdout } = await run("check", changed, "--json");
  const { groups, triggers } = JSON.parse(stdout);
  assert.equal(code, 1);
  assert.deepEqual(groups.map(({ cause }) => cause).toSorted(), ["handler-gone", "replaced"]);
  assert.equal(triggers.length, 1);
  assert.match((await run("check", changed, "--handler", "waits")).stdout, /0 compatible, 1 incompatible/);
  assert.equal((await client.admin.deployments.list()).length, 1);
});

test("a verdict without a look-ahead is reported as coming from an older SDK", async (t) => {
  const { run, text } = await setUp(t);
  const url = await serveWithVerdict(t, { kind: "goes-on" });
  const report = await text("check", url);
  assert.match(report, /1 compatible, 0 incompatible, 1 unknown/);
  assert.match(report, /too old/);
  assert.equal((await run("check", url, "--strict")).code, 1);
});

test("check URL fails without verdicts, and rejects options that apply only to a file", async (t) => {
  const { run } = await setUp(t);
  const url = await serveWithVerdict(t, {});
  assert.equal((await run("check", url)).code, 1);
  assert.equal((await run("check", url, "--against", "journals.jsonl")).code, 2);
  const unreachable = await run("check", `http://127.0.0.1:${await freePort()}`, "--json");
  assert.equal(JSON.parse(unreachable.stderr).error, "deployment-unreachable");
  assert.notEqual(unreachable.code, 0);
});
