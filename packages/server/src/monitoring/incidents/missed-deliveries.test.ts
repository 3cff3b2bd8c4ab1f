import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service, verifyGitHub } from "@holdfast/sdk";

import { signedByGitHub } from "../../hosts/standalone/testing/webhook-server.ts";
import { settings } from "../../ingress/testing/ingress-harness.ts";
import { postToIngress } from "./testing/harness-ingress.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

const GENUINE = signedByGitHub("a");
const WRONG_SECRET = signedByGitHub("b", { secret: "old" });
const OVERSIZED = signedByGitHub("c", { body: "1".repeat(settings.bodyBytesMax + 1) });

async function start(t, queue = false) {
  const verify = verifyGitHub({ secret: "secret", queue });
  const services = [service("hooks", { push: handler({ verify }, async () => {}) })];
  const harness = await WatchHarness.start(t, services);
  const post = (request, count = 1) => postToIngress(harness, "/hooks/push/send", request, count);
  const incidents = async () =>
    (await harness.after(1)).open.map(({ severity, calls }) => `${severity} ${calls}`);
  return { harness, post, incidents, restart: () => harness.release("first", services) };
}

test("rejected deliveries remain an incident after the webhook recovers, until it is acknowledged", async (t) => {
  const { harness, post, incidents, restart } = await start(t);
  assert.equal(await post(WRONG_SECRET, 3), 401);
  await post({ json: "garbage" });
  await harness.after(1);
  assert.equal(await post(GENUINE), 202);
  assert.deepEqual(await incidents(), ["ticket 3"]);
  await restart();
  await harness.acknowledge((await harness.after(10)).open[0].id);
  assert.deepEqual(await incidents(), []);
});

test("deliveries are counted during the outage, so that a restart does not lose them", async (t) => {
  const { post, incidents, restart } = await start(t);
  await post(GENUINE);
  await post(WRONG_SECRET, 3);
  assert.deepEqual(await incidents(), ["note 3"]);
  await post(WRONG_SECRET);
  assert.deepEqual(await incidents(), ["note 4"]);
  await restart();
  assert.deepEqual(await incidents(), ["ticket 4"]);
});

test("a scanner's requests, and forgeries between accepted deliveries, are not missed deliveries", async (t) => {
  const { post, incidents } = await start(t);
  for (let round = 0; round < 2; round++) {
    await post({ json: "garbage" }, 3);
    assert.equal(await post({ json: OVERSIZED.body }), 413);
    assert.deepEqual(await incidents(), []);
    await post(GENUINE);
    await post(WRONG_SECRET, 3);
    await post(GENUINE);
  }
  assert.deepEqual(await incidents(), []);
});

test("with the queue, only an oversized delivery is missed, and one suffices", async (t) => {
  const { harness, post, incidents } = await start(t, true);
  await post(WRONG_SECRET, 3);
  await harness.after(1);
  await post(GENUINE);
  assert.equal(await post(OVERSIZED), 413);
  assert.deepEqual(await incidents(), ["ticket 1"]);
  assert.match((await harness.after(0)).open[0].cause, /ingress\.bodyBytesMax/);
});
