/** Tests deadlines and failure handlers with a real server, the HTTP client and the CLI. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { decodeMessage, FrameDecoder, FrameWriter } from "@holdfast/protocol";
import {
  aesGcmCodec,
  fetchHandler,
  handler,
  object,
  serve,
  service,
  TerminalError,
  toNodeHandler,
} from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import {
  formatJournalExportLine,
  fetchJournals,
  parseExportedJournal,
} from "./replay-check/journal-source.ts";
import { FieldRedactor, watchRedactedFieldReads } from "./replay-check/redacted-fields.ts";
import { runInProcess } from "./testing/run-in-process.ts";

async function setUp(t, options = {}) {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const deploy = async (services, request = {}) => {
    const endpoint = await serve({ services, port: 0, log: () => {}, ...options });
    t.after(() => endpoint.close());
    await client.admin.deployments.register({ url: endpoint.url, ...request });
  };
  const variables = { HOLDFAST_ADMIN_URL: server.adminUrl };
  const cli = async (...args) => (await runInProcess(args, { variables })).stdout;
  const seen = [];
  return { server, client, deploy, cli, seen, report: (_ctx, failed) => void seen.push(failed) };
}

test("the client, the CLI and the failure handler report the reason and the abandoned steps", async (t) => {
  const { client, deploy, cli, seen, report } = await setUp(t);
  const started = Promise.withResolvers();
  const upload = ({ signal }) => {
    started.resolve();
    return once(signal, "abort").then(() => signal.throwIfAborted());
  };
  const app = service(
    "app",
    { timeout: "1h", onFailure: "report" },
    { deploy: (ctx) => ctx.run("upload", upload), report },
  );
  await deploy([app]);
  assert.match(
    await cli("services", "describe", "app"),
    /Timeout of deploy:? +1h\n.*On failure of deploy:? +app\/report/,
  );
  const run = await client.send(app.deploy);
  await started.promise;
  assert.match(await cli("invocations", "describe", run.invocationId), /Deadline/);
  await client.admin.invocations.cancel(run.invocationId);
  const details = { code: "cancelled", cancelReason: "request", abandonedSteps: ["upload"] };
  await assert.rejects(run.attach(), details);
  await until(() => seen.length > 0);
  assert.partialDeepStrictEqual(seen[0].failure, details);
  assert.match(
    await cli("invocations", "describe", run.invocationId),
    /Cancel reason:? +request\n.*Abandoned steps:? +upload\n.*Failure handler:? +inv_/,
  );
});

test("a timeout counts as a failure, and a bulk restart includes it", async (t) => {
  const { server, client, deploy, cli } = await setUp(t);
  const app = service("app", { wait: (ctx) => ctx.sleep("1d") });
  await deploy([app]);
  const error = await client.call(app.wait, undefined, { timeout: "50ms" }).catch((thrown) => thrown);
  assert.deepEqual([error.code, error.cancelReason], ["cancelled", "timeout"]);
  const { endedBy, failure } = await client.admin.invocations.get(error.invocationId);
  assert.deepEqual([endedBy, failure.cancelReason], [undefined, "timeout"]);
  assert.match(await (await fetch(`${server.adminUrl}/metrics`)).text(), /handler="wait".*="failed"} 1/);
  const cancelled = await client.send(app.wait);
  await until(async () => (await client.admin.invocations.get(cancelled.invocationId)).journalEntries > 1);
  await client.admin.invocations.cancel(cancelled.invocationId);
  await assert.rejects(cancelled.attach());
  const { items } = await (await fetch(`${server.adminUrl}/invocations/failures`)).json();
  assert.deepEqual(items.map(({ message, byRequest }) => `${message} ${byRequest}`).sort(), [
    "Cancelled true",
    "Timed out: Cancelled undefined",
  ]);
  await cli("invocations", "restart", "--service", "app", "--from", "failed", "--yes");
  assert.ok((await client.admin.invocations.get(error.invocationId)).restartedAs);
  const sent = await cli(
    "send",
    "app/wait",
    "--cancel-after",
    "1h",
    "--json",
    "--ingress-url",
    server.ingressUrl,
  );
  assert.deepEqual((await client.admin.invocations.get(JSON.parse(sent).invocationId)).queue, {
    timeout: "1h",
  });
});

test("a failure handler in another deployment decrypts the input, and never receives unencrypted input", async (t) => {
  const codec = aesGcmCodec({ keys: { k: new Uint8Array(32) }, current: "k" });
  const { client, deploy, seen, report } = await setUp(t, { codec });
  const alerts = service("alerts", { report });
  const cart = object("cart", { onFailure: alerts.report }, { pay: (ctx) => ctx.sleep("1d") });
  await assert.rejects(deploy([cart]), { code: "failure-handler-invalid" });
  await deploy([alerts]);
  await deploy([cart]);
  const place = { kind: "input", service: "cart", handler: "pay", key: "ada", scope: "eu" };
  const encrypted = JSON.parse(new TextDecoder().decode(codec.encode("secret", "input", place)));
  for (const [index, input] of [encrypted, "plain"].entries()) {
    const { invocationId } = await client.send({ ...cart.pay, isRaw: true }, "ada", JSON.stringify(input), {
      scope: "eu",
      delay: "1h",
      headers: { "content-type": "application/json" },
    });
    await client.admin.invocations.kill(invocationId);
    await until(() => seen.length > index);
  }
  assert.deepEqual(
    seen.map(({ input }) => input),
    ["secret", undefined],
  );
  assert.match(seen[1].inputError, /encrypt/);
});

test("an in-flight invocation follows a renamed failure handler, and a removed one leaves a visible invocation", async (t) => {
  const { client, deploy, seen, report } = await setUp(t);
  const wait = (ctx) => ctx.sleep("1d");
  const version = (name) => service("app", { wait: handler({ onFailure: name }, wait), [name]: report });
  const { invocations } = client.admin;
  await deploy([version("old")]);
  const send = async () => (await client.send(version("old").wait)).invocationId;
  const ids = [await send(), await send()];
  await assert.rejects(deploy([version("renamed")]), { code: "breaking-change" });
  await deploy([version("renamed")], { breaking: true });
  await invocations.kill(ids[0]);
  await until(() => seen.length === 1);
  await deploy([service("app", { wait })], { breaking: true });
  await invocations.kill(ids[1]);
  const { failureHandler } = await invocations.get(ids[1]);
  await until(async () => (await invocations.get(failureHandler)).lastFailure !== undefined);
  const { lastFailure, invokedBy } = await invocations.get(failureHandler);
  assert.match(lastFailure.message, /app\/old/);
  assert.deepEqual(invokedBy, { kind: "failure", id: ids[1] });
});

test("the error that a failure handler receives reaches neither interceptors nor an export that omits it", async (t) => {
  const headers = [];
  const attempt = (info, next) => {
    headers.push(...info.headers.values());
    return next();
  };
  const { client, deploy, seen, report } = await setUp(t, { interceptors: [{ attempt }] });
  const pay = () => {
    throw new TerminalError("declined", { data: { card: "4111-1111", bank: "acme" } });
  };
  const wait = (ctx, failed) => ctx.run("report", () => report(ctx, failed)).then(() => ctx.sleep("1d"));
  const app = service("app", { onFailure: "wait" }, { pay, wait });
  await deploy([app]);
  await client.send(app.pay);
  await until(() => seen[0]?.failure.data.card === "4111-1111");
  assert.doesNotMatch(headers.join(), /4111-1111/);

  const [line] = await Array.fromAsync(fetchJournals(client, {}));
  const messages = parseExportedJournal(line).map((message) => new FieldRedactor(["card"]).from(message));
  const onRead = t.mock.fn();
  watchRedactedFieldReads(messages, onRead);
  const exported = formatJournalExportLine(line, messages);
  assert.match(exported, /acme/);
  assert.doesNotMatch(exported, /4111-1111/);
  assert.ok(onRead.mock.callCount() > 0);
});

test("a failure handler never starts on an SDK that would pass it the bare input", async (t) => {
  const { server, client, deploy, seen, report } = await setUp(t);
  const { invocations } = client.admin;
  const alerts = service("alerts", { report });
  const app = service("app", { onFailure: alerts.report }, { wait: (ctx) => ctx.sleep("1d") });
  const deployOlder = async () => {
    await deploy([alerts]);
    const { tables } = server.engine;
    const { id, url, manifest } = tables.deployments.get(tables.service("alerts").deployment);
    const options = { metadata: {}, headers: {}, force: true, breaking: false, dryRun: false };
    const { takesFailures: _, ...older } = manifest;
    await server.engine.propose({ kind: "register-deployment", id, url, manifest: older, ...options });
  };
  await deployOlder();
  await assert.rejects(deploy([app]), { code: "failure-handler-invalid", message: /Upgrade/ });
  await deploy([alerts]);
  await deploy([app]);
  await deployOlder();
  const { invocationId } = await client.send(app.wait, 7);
  await invocations.kill(invocationId);
  const { failureHandler } = await invocations.get(invocationId);
  await until(async () => (await invocations.get(failureHandler)).status === "paused");
  assert.match((await invocations.get(failureHandler)).lastFailure.message, /failure handlers/);
  assert.deepEqual(seen, []);
  await deploy([alerts]);
  await invocations.resume(failureHandler, { deployment: "latest" });
  await until(() => seen[0]?.input === 7);
});

/** Rewrites a request to what an SDK without strict cancellation reads: it skips field 151, and field 140 overrides field 3. */
async function asReadByOlderSdk(request) {
  const bytes = Buffer.from(await request.arrayBuffer());
  const field151 = bytes.indexOf("\xba\x09\x06strict", "latin1");
  if (field151 >= 0) bytes[field151 + 1] = 0x7f;
  const hasField140 = bytes.includes("strict\xe0\x08", "latin1");
  const writer = new FrameWriter({ maxBodyBytes: bytes.length });
  for (const { type, body } of new FrameDecoder({ maxBodyBytes: bytes.length }).push(bytes))
    writer.appendMessage(1, { ...decodeMessage(type, body), ...(hasField140 && { isTrial: true }) });
  return new Request(request.url, { method: "POST", headers: request.headers, body: writer.take() });
}

test("the SDK that serves an attempt decides whether a strict invocation continues", async (t) => {
  const { client, seen } = await setUp(t);
  const { invocations, deployments } = client.admin;
  const wait = (ctx) => ctx.sleep("1d");
  const strict = handler({ cancellation: "strict" }, (ctx) =>
    wait(ctx).finally(() => ctx.cleanup((c) => c.run("release", () => seen.push("released")))),
  );
  const app = service("app", { strict, once: wait });
  const handle = fetchHandler([app], { log: () => {} });
  let isOlder = false;
  const route = toNodeHandler(async (request) => {
    if (request.method === "POST") return handle(isOlder ? await asReadByOlderSdk(request) : request);
    // The stored manifest is always that of the older SDK.
    const response = await handle(request);
    return Response.json(
      { ...(await response.json()), takesFailures: undefined },
      { headers: response.headers },
    );
  });
  const endpoint = createServer((request, response) => void route(request, response)).listen(0, "127.0.0.1");
  t.after(() => endpoint.close().closeAllConnections());
  await once(endpoint, "listening");
  await deployments.register({ url: `http://127.0.0.1:${endpoint.address().port}` });
  const ids = [(await client.send(app.strict)).invocationId, (await client.send(app.once)).invocationId];
  for (const id of ids) await until(async () => (await invocations.get(id)).status === "suspended");
  const { deployment } = await invocations.get(ids[0]);
  assert.equal((await deployments.check({ deployment })).compatible, 2);

  isOlder = true;
  assert.partialDeepStrictEqual(await deployments.check({ deployment }), { incompatible: 1, compatible: 1 });
  for (const id of ids) await invocations.cancel(id);
  await assert.rejects(client.invocation(ids[1]).attach(), { code: "cancelled" });
  await until(async () => (await invocations.get(ids[0])).lastFailure !== undefined);
  assert.match((await invocations.get(ids[0])).lastFailure.message, /too old for the strict cancellation/);
  assert.deepEqual(seen, []);

  isOlder = false;
  await assert.rejects(client.invocation(ids[0]).attach(), { code: "cancelled" });
  assert.deepEqual(seen, ["released"]);
});

test("an endpoint rejects discovery by a server that would ignore its options", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const services = [service("app", { timeout: "1h" }, { go: () => 1 })];
  const endpoint = await serve({ services, port: 0, log: () => {} });
  t.after(() => endpoint.close());
  for (const send of [fetch, fetchHandler(services)]) {
    const response = await send(new Request(`${endpoint.url}/discover`));
    assert.equal(response.status, 426);
    assert.match(await response.text(), /options: timeout\. Upgrade the server/);
  }
  assert.match(warn.mock.calls.at(-1).arguments[0], /Upgrade the server/);
});
