/** Tests deadlines and failure handlers with a real server, the HTTP client and the CLI. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { aesGcmCodec, fetchHandler, handler, object, serve, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { QueryHarness } from "../../server/src/query/testing/query-harness.ts";
import { runHere } from "./testing/run-here.ts";

async function setUp(t, options = {}) {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const deploy = async (services, request = {}) => {
    const endpoint = await serve({ services, port: 0, log: () => {}, ...options });
    t.after(() => endpoint.close());
    await client.admin.deployments.register({ url: endpoint.url, ...request });
  };
  const variables = { HOLDFAST_ADMIN_URL: server.adminUrl };
  const cli = async (...args) => (await runHere(args, { variables })).stdout;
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

for (const judges of [true, undefined])
  test(`a strict invocation is incompatible with an older SDK ${judges ? "with" : "without"} replay checks`, async (t) => {
    const {
      server: { engine },
      client,
      deploy,
    } = await setUp(t);
    const { invocations } = client.admin;
    const wait = (ctx) => ctx.sleep("1d");
    const app = service("app", { strict: handler({ cancellation: "strict" }, wait), once: wait });
    await deploy([app]);
    const ids = [(await client.send(app.strict)).invocationId, (await client.send(app.once)).invocationId];
    const rows = () => ids.map((each) => engine.tables.invocations.get(each));
    await until(() => rows().every(({ status }) => status === "suspended"));
    const { id, url, manifest } = engine.tables.deployments.get(rows()[0].deployment);
    const older = { ...manifest, takesFailures: undefined, judges };
    const options = { metadata: {}, headers: {}, force: true, breaking: false, dryRun: false };
    await engine.propose({ kind: "register-deployment", id, url, manifest: older, ...options });
    const report = await client.admin.deployments.check({ deployment: id });
    assert.deepEqual([report.incompatible, report.compatible], [1, judges ? 1 : 0]);

    for (const each of ids) await invocations.cancel(each);
    await until(() => rows()[0].status === "paused" && rows()[1].status === "completed");
    assert.match((await invocations.get(ids[0])).lastFailure.message, /strict cancellation/);
    await deploy([app]);
    await invocations.resume(ids[0], { deployment: "latest" });
    await assert.rejects(client.invocation(ids[0]).attach(), { code: "cancelled" });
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
