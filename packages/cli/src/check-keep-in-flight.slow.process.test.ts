/** Tests which work `holdfast check --keep-in-flight` excuses, and which still fails the check. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { event, handler, object, service } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";
import { z } from "zod";

import { ScriptedRestate } from "../../server/src/runtime/invoker/restate/testing/scripted-restate.ts";
import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { partitionedServer } from "./testing/partitioned-server.ts";

const KEEP = "--keep-in-flight";

const steps =
  (...names: string[]) =>
  async (ctx) => {
    for (const name of names) await ctx.run(name, () => 1);
    await ctx.sleep("1d");
  };
const current = object("app", { deploy: steps("build") });
const withAddedStep = object("app", { deploy: steps("scan", "build") });
const throwing = object("app", {
  deploy: () => {
    throw new TypeError("broken");
  },
});

async function setUp(t, definition = current) {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const commands = commandsWith(() => addressesOf(server));
  const serveCode = async (code, port?: number) => {
    const endpoint = await served([code], port);
    t.after(() => endpoint.close());
    return endpoint;
  };
  const endpoint = await serveCode(definition);
  const { deployment } = await client.admin.deployments.register({ url: endpoint.url });
  const send = async (key: string, ...flags: string[]) =>
    (await commands.json("send", `app/${key}/deploy`, ...flags)).invocationId;
  const rowOf = (id: string) => server.engine.tables.invocations.get(id);
  const start = async (key: string) => {
    const id = await send(key);
    await until(() => {
      server.engine.askToSuspend(id);
      return rowOf(id).status === "suspended";
    });
  };
  /** Returns the exit code of a check of definitions, a URL or a file, followed by its groups. */
  const check = async (code, ...flags: string[]) => {
    const target = typeof code === "string" ? code : (await serveCode(code)).url;
    const result = await commands.run("check", target, "--json", ...flags);
    assert.notEqual(result.stdout, "", result.stderr);
    const { groups } = JSON.parse(result.stdout);
    const found = groups.map(({ count, cause, isKept }) => `${count} ${cause}${isKept ? " kept" : ""}`);
    return [result.code, ...found.toSorted()];
  };
  return { server, client, endpoint, deployment, serveCode, send, rowOf, start, check, ...commands };
}

test("a started invocation that cannot replay is reported, and fails the check only without the option", async (t) => {
  const { start, check, text, serveCode } = await setUp(t);
  await start("a");
  assert.deepEqual(await check(withAddedStep), [1, "1 replaced"]);
  assert.deepEqual(await check(withAddedStep, KEEP), [0, "1 replaced kept"]);
  assert.deepEqual(await check(withAddedStep, KEEP, "--strict"), [0, "1 replaced kept"]);
  const report = await text("check", (await serveCode(withAddedStep)).url, KEEP);
  assert.match(
    report,
    /1 incompatible.*1 invocation stays on its deployment.*`scan`.*nothing after it was checked/s,
  );
});

test("code that throws fails, because new calls may throw too", async (t) => {
  const { start, check } = await setUp(t);
  await start("a");
  assert.deepEqual(await check(throwing, KEEP), [1, "1 throws"]);
});

test("delayed and queued calls and schedules fail, although a started invocation is kept", async (t) => {
  const { start, send, check, text } = await setUp(t);
  const changed = object("app", {
    deploy: (ctx, input) => (ctx.key === "b" || input ? input.missing.field : steps("scan", "build")(ctx)),
  });
  await start("a");
  assert.deepEqual(await check(changed, KEEP), [0, "1 replaced kept"]);
  for (const flags of [[], ["--delay", "1d"]]) {
    const id = await send("a", "true", ...flags);
    assert.deepEqual(await check(changed, KEEP), [1, "1 replaced kept", "1 throws"]);
    await text("invocations", "cancel", id, "--yes");
  }
  await text("schedules", "create", "nightly", "app/b/deploy", "--every", "1d");
  assert.deepEqual(await check(changed, KEEP), [1, "1 replaced kept"]);
});

test("a call that has a deployment but has never reached it fails", async (t) => {
  const { endpoint, send, rowOf, check } = await setUp(t);
  await endpoint.close();
  const id = await send("a");
  await until(() => rowOf(id).status === "backing-off" && rowOf(id).deployment !== undefined);
  assert.deepEqual(await check(throwing, KEEP), [1, "1 throws"]);
});

test("an invocation fails if its deployment is at the checked address, or has been removed", async (t) => {
  const { client, endpoint, deployment, serveCode, start, check } = await setUp(t);
  await start("a");
  const address = endpoint.url;
  await endpoint.close();
  await serveCode(withAddedStep, Number(new URL(address).port));
  for (const url of [address, `${address}/`]) assert.deepEqual(await check(url, KEEP), [1, "1 replaced"]);

  await client.admin.deployments.register({ url: (await serveCode(current)).url });
  assert.deepEqual(await check(withAddedStep, KEEP), [0, "1 replaced kept"]);
  await client.admin.deployments.remove(deployment.id, { force: true });
  assert.deepEqual(await check(withAddedStep, KEEP), [1, "1 replaced"]);
});

test("removed handlers and services, schemas, state and triggers still fail", async (t) => {
  const app = ({ state = { cents: z.number() }, on = [event("pushed")], options = {}, body }) =>
    object("app", { state }, { deploy: handler(options, body), notify: handler({ on }, async () => {}) });
  const { start, check } = await setUp(t, app({ body: steps("build") }));
  await start("a");
  const body = steps("scan", "build");
  assert.deepEqual(await check(app({ body }), KEEP, "--strict"), [0, "1 replaced kept"]);
  assert.deepEqual(await check(app({ body, state: {} }), KEEP, "--strict"), [1, "1 replaced kept"]);
  assert.deepEqual(await check(app({ body, on: [event("tagged")] }), KEEP, "--strict"), [
    1,
    "1 replaced kept",
  ]);
  assert.deepEqual(await check(app({ body, options: { input: z.string() } }), KEEP), [1, "1 schema"]);
  assert.deepEqual(await check(object("app", { other: body }), KEEP), [1, "1 handler-gone"]);
  assert.deepEqual(await check(service("other", { deploy: body }), KEEP, "--strict"), [1]);
});

test("an SDK without a replay check passes while all work has started", async (t) => {
  const { client, check, text, json } = await setUp(t);
  await using first = await ScriptedRestate.listen();
  await using second = await ScriptedRestate.listen();
  first.onAttempt = (attempt) => attempt.answer();
  await client.admin.deployments.register({ url: first.url });
  const { invocationId } = await json("send", "script/go");
  await until(() => first.attempts.length > 0);
  assert.deepEqual(await check(second.url), [1, "1 sdk"]);
  assert.deepEqual(await check(second.url, KEEP, "--strict"), [0, "1 sdk kept"]);
  await text("send", "script/go", "--delay", "1d");
  assert.deepEqual(await check(second.url, KEEP), [1, "1 sdk", "1 sdk kept"]);
  await text("invocations", "kill", invocationId, "--yes");
});

test("a file is checked against a server or an export, unless that does not say what is pinned", async (t) => {
  const { start, send, check, text, refused } = await setUp(t);
  const directory = temporaryDirectory(t);
  const [file, journals] = [join(directory, "services.mjs"), join(directory, "journals.jsonl")];
  writeFileSync(
    file,
    `import { object } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
    export const app = object("app", { deploy: (ctx, input) => (input ? input.missing.field : ctx.run("scan", () => 1)) });`,
  );
  await start("a");
  await text("journals", "export", journals);
  assert.deepEqual(await check(file, "--against", journals), [1, "1 replaced"]);
  assert.deepEqual(await check(file, "--against", journals, KEEP), [0, "1 replaced kept"]);
  await send("b", "true", "--delay", "1d");
  assert.deepEqual(await check(file, KEEP), [1, "1 replaced kept", "1 throws"]);

  writeFileSync(journals, readFileSync(journals, "utf8").replace('"isPinned":true,', ""));
  assert.match((await refused(2, "usage", "check", file, "--against", journals, KEEP)).message, /0\.7/);
});

test("a server that does not know the option causes one error", async (t) => {
  const { server, serveCode, refused, text } = await setUp(t);
  /** Forwards requests with the field under a name that the server rejects, and restores the name in the response. */
  const forward = async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    const forwarded = await fetch(server.adminUrl + request.url, {
      method: request.method,
      headers: { "content-type": "application/json" },
      body: body.replace("keepInFlight", "unknownField"),
    });
    response.writeHead(forwarded.status, { "content-type": "application/json" });
    response.end((await forwarded.text()).replaceAll("unknownField", "keepInFlight"));
  };
  await using older = createServer((request, response) => void forward(request, response));
  await once(older.listen(0, "127.0.0.1"), "listening");
  const { url } = await serveCode(withAddedStep);
  const command = ["check", url, "--against", `http://127.0.0.1:${older.address().port}`];
  await text(...command);
  assert.match((await refused(2, "usage", ...command, KEEP)).message, /0\.7/);
});

test("the kept invocations of several partitions form one group", async (t) => {
  const { server, client, keyIn } = await partitionedServer(t, [current]);
  const { run, json } = commandsWith(() => addressesOf(server));
  for (const partition of [1, 2]) {
    const { invocationId } = await json("send", `app/${keyIn(partition)}/deploy`);
    await until(async () =>
      JSON.stringify(await client.admin.invocations.journal(invocationId)).includes("build"),
    );
  }
  await using next = await served([withAddedStep]);
  const { groups } = await json("check", next.url, KEEP, "--strict");
  assert.deepEqual(
    groups.map(({ count, isKept }) => [count, isKept]),
    [[2, true]],
  );
  assert.equal((await run("check", next.url)).code, 1);
});
