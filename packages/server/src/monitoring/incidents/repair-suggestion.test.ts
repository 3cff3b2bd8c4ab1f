/** Tests the repairs that incidents suggest. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Outage } from "../../hosts/embedded/testing/outage.ts";
import { serveAdmin } from "./testing/harness-admin.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

async function start(t) {
  const outage = new Outage();
  const shop = service("shop", {
    order: (ctx, name) => outage.step(ctx, name),
    refund: (ctx, name) => outage.step(ctx, name),
    sync: handler({ retry: { attempts: 1, whenExhausted: "pause" } }, (ctx, name) =>
      ctx.run("request", () => outage.retryable(name)),
    ),
  });
  const harness = await WatchHarness.start(t, [shop], { alertsOnFirstFailure: true });
  const { url, token } = await serveAdmin(t, harness);
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const admin = async (method, path, body?) =>
    (await fetch(url + path, { method, headers, body: JSON.stringify(body) })).json();
  const run = async (body) => {
    const { id } = await admin("POST", "/invocations/repair", body);
    await until(
      async () => (await harness.after(0), (await admin("GET", `/invocations/bulk/${id}`)).finished),
    );
    return id;
  };
  const repair = async ({ actions }) => {
    const { selection } = actions.find(({ kind }) => kind === "repair");
    await run({ plan: await run({ ...selection, dryRun: true }) });
    await harness.after(1);
  };
  return { outage, harness, shop, admin, repair };
}

test("an incident about permanent failures suggests a repair of only those failures", async (t) => {
  const { outage, harness, shop, admin, repair } = await start(t);
  for (const name of ["order", "refund"]) await harness.past.client.send(shop[name], name);
  const incident = (await harness.after(1)).failed.find(({ handler: name }) => name === "order");
  assert.equal(incident.actions[0].command, `holdfast repair --incident ${incident.id}`);
  outage.end();
  await repair(incident);
  assert.deepEqual(outage.done, ["order"]);
  const { timeline } = await admin("GET", `/incidents/${incident.id}`);
  assert.ok(
    timeline.some(({ text }) => text === `Repair incident ${incident.id}`),
    JSON.stringify(timeline),
  );
});

test("an incident about a failing handler suggests a repair of all its paused calls", async (t) => {
  const { outage, harness, shop, repair } = await start(t);
  const names = Array.from({ length: 12 }, (_, index) => `call ${index}`);
  for (const name of names) await harness.past.client.send(shop.sync, name);
  const incident = (await harness.after(3)).open.find(({ kind }) => kind === "failing");
  outage.end();
  await repair(incident);
  assert.deepEqual(outage.done.toSorted(), names.toSorted());
});
