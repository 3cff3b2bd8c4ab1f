import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { shop, startReleaseSeries } from "./testing/release-series.ts";

const YEARLY = { schedule: { cron: "@yearly" } };

test("a rollback stops a moved subscription and schedule until the release is rolled forward or fixed", async (t) => {
  const { op, admin, deploy, subscriber, emit, rollBack, takeRuns } = await startReleaseSeries(t);
  const wallet = (label: string) => service("wallet", { credit: subscriber(label, YEARLY) });
  const assertRunning = async (label: string, schedule: string) => {
    assert.deepEqual(await emit(), [label]);
    const rows = [...op.harness.server.engine.tables.schedules.declared()];
    assert.deepEqual(
      rows.filter(({ ended }) => ended === undefined).map(({ name }) => name),
      [schedule],
    );
  };
  const first = await deploy(shop({ credit: subscriber("v1", YEARLY) }));
  const second = await deploy(shop(), wallet("v2"));
  const { triggers } = await rollBack(first.id);
  assert.deepEqual(
    triggers.map(({ change, name }) => `${change} ${name}`),
    ["stopped wallet/credit", "stopped paid", "added shop/credit", "added paid"],
  );
  await rollBack(first.id);
  await admin.deployments.register({ url: second.url });
  await assertRunning("v1", "shop/credit");
  assert.match(await op.text("services", "describe", "wallet"), /event paid does not start credit/);
  await admin.services.send("wallet", "credit");
  assert.deepEqual(await takeRuns(), ["v2"]);

  await rollBack(second.id);
  await assertRunning("v2", "wallet/credit");
  await admin.deployments.activate(first.id);
  await assertRunning("v1", "shop/credit");
  const third = await deploy(shop(), wallet("v3"));
  await assertRunning("v3", "wallet/credit");
  await rollBack(first.id);
  await admin.deployments.remove(third.id, { force: true });
  await assertRunning("v1", "shop/credit");
  await deploy(shop(), service("purse", { credit: subscriber("v4", YEARLY) }));
  await assertRunning("v4", "purse/credit");
});

test("a rollback does not stop a subscriber that was added next to the restored one, or by another application", async (t) => {
  const { deploy, subscriber, emit, rollBack } = await startReleaseSeries(t);
  const first = await deploy(shop({ add: subscriber("add") }));
  await deploy(
    shop({ credit: subscriber("credit", { renamedFrom: "add" }) }),
    service("audit", { log: subscriber("audit") }),
  );
  await deploy(service("crm", { note: subscriber("crm") }));
  await rollBack(first.id);
  assert.deepEqual(await emit(), ["add", "audit", "crm"]);
});

test("a rollback does not stop a schedule whose duplicate is paused", async (t) => {
  const { op, deploy, subscriber, rollBack } = await startReleaseSeries(t);
  const first = await deploy(shop(), service("mail", { send: subscriber("mail", YEARLY) }));
  await deploy(shop(), service("notify", { send: subscriber("notify", YEARLY) }));
  await op.text("schedules", "pause", "mail/send", "--reason", "doubled");
  const { triggers } = await rollBack(first.id);
  assert.deepEqual(
    triggers.filter(({ change }) => change === "stopped").map(({ kind }) => kind),
    ["event"],
  );
});

test("a release of only the stopped service is reported as doubled until the other service follows", async (t) => {
  const { admin, deploy, subscriber, emit, rollBack } = await startReleaseSeries(t);
  const wallet = (label: string) => service("wallet", { credit: subscriber(label) });
  const first = await deploy(shop({ credit: subscriber("v1") }));
  const second = await deploy(shop(), wallet("v2"));
  await rollBack(first.id);
  const { triggers } = await deploy(wallet("v3"));
  assert.deepEqual(await emit(), ["v1", "v3"]);
  assert.deepEqual(
    triggers.map((each) => `${each.change} ${each.service}`),
    ["doubled shop", "added wallet"],
  );
  await admin.deployments.remove(second.id);
  await until(async () => (await admin.incidents()).open.some(({ kind }) => kind === "doubled-trigger"));
  await deploy(shop());
  assert.deepEqual(await emit(), ["v3"]);
});

test("a release that ends the restored trigger warns that the stopped one runs again", async (t) => {
  const { deploy, subscriber, emit, rollBack } = await startReleaseSeries(t);
  const first = await deploy(shop({ credit: subscriber("v1") }));
  await deploy(shop(), service("wallet", { credit: subscriber("v2") }));
  await rollBack(first.id);
  const { triggers } = await deploy(shop());
  assert.deepEqual(await emit(), ["v2"]);
  assert.match(String(triggers.find((each) => each.service === "wallet").warning), /services retire wallet/);
});
