/** Tests that a delivery runs once if the provider sends it to several names of a renamed handler. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object, serve, service, verifyGitHub } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { signedByGitHub, startWebhookServer } from "./testing/webhook-server.ts";

const verify = verifyGitHub({ secret: "secret", queue: true });
const push = (options = {}) => handler({ verify, ...options }, async (ctx) => ctx.invocationId);

const hooks = service("hooks", { push: push() });
const inbox = service("inbox", { renamedFrom: "hooks" }, { push: push() });

for (const [subject, before, after, paths] of [
  ["service", hooks, inbox, ["/hooks/push", "/inbox/push"]],
  [
    "service and handler",
    hooks,
    service("inbox", { renamedFrom: "hooks" }, { receive: push({ renamedFrom: "push" }) }),
    ["/hooks/push", "/hooks/receive", "/inbox/push", "/inbox/receive"],
  ],
  [
    "handler of an object",
    object("repos", { push: push() }),
    object("repos", { receive: push({ renamedFrom: "push" }) }),
    ["/repos/a/push", "/repos/a/receive"],
  ],
] as const) {
  test(`all names of a renamed ${subject} recognize each other's deliveries`, async (t) => {
    const app = await startWebhookServer(t, [before]);
    const deliver = async (path: string, id: string) => {
      const { status, json } = await app.post(path, signedByGitHub(id));
      assert.equal(status, 200);
      return json;
    };
    const early = await deliver(paths[0], "early");
    await app.stopHandlers();
    await app.startHandlers([after]);
    await app.register({ force: true });
    for (const path of paths) {
      assert.equal(await deliver(path, "early"), early);
      const first = await deliver(path, path);
      for (const other of paths) assert.equal(await deliver(other, path), first);
    }
    assert.equal(new Set(await Promise.all(paths.map((path) => deliver(path, "concurrent")))).size, 1);
    assert.equal((await app.get("/invocations")).items.length, paths.length + 2);
  });
}

test("a delivery to a former name is still recognized after renamedFrom was removed", async (t) => {
  const app = await startWebhookServer(t, [inbox]);
  const first = await app.post("/hooks/push", signedByGitHub("a"));
  await app.stopHandlers();
  await app.startHandlers([service("inbox", { push: push() })]);
  await app.register({ force: true, breaking: true });
  assert.equal((await app.post("/inbox/push", signedByGitHub("a"))).json, first.json);
});

test("a delivery that is queued under both names runs once", async (t) => {
  const app = await startWebhookServer(t, [inbox], { "ingress.verificationWait": 0 });
  await app.stopHandlers();
  for (const path of ["/hooks/push/send", "/inbox/push/send"])
    assert.equal((await app.post(path, signedByGitHub("a"))).json.status, "Queued");
  await app.startHandlers();
  await until(async () => (await app.get("/webhook-queue")).items.length === 0, "an empty queue");
  assert.equal((await app.get("/invocations")).items.length, 1);
});

test("the registration of a renamed webhook does not warn about idempotency keys", async (t) => {
  const app = await startWebhookServer(t, [service("hooks", { push: push(), plain: async () => {} })]);
  await app.stopHandlers();
  await app.startHandlers([
    service("inbox", { renamedFrom: "hooks" }, { push: push(), plain: async () => {} }),
  ]);
  assert.match(await app.register({ force: true }), /idempotency keys to inbox\/plain, so/);
});

test("the warning about a webhook that is left behind says to change its URL first", async (t) => {
  const shop = service("shop", { ping: async () => {} });
  const app = await startWebhookServer(t, [shop, hooks]);
  const next = await serve({ services: [shop], port: 0, log: () => {} });
  t.after(() => next.close({ drainTimeout: 0 }));
  const { json } = await app.admin("POST", "/deployments", { url: next.url });
  assert.match(
    json.triggers[0].warning,
    /change the URL at the provider, and then run: holdfast services retire hooks/,
  );
});
