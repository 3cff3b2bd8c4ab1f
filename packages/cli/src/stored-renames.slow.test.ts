import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";

import { shop, startReleaseSeries } from "./testing/release-series.ts";

test("a chain of renames applies to tags, redeliveries and rollbacks after the option is removed", async (t) => {
  const { op, deploy, subscriber, emit, rollBack, takeRuns } = await startReleaseSeries(t);
  const release = (name: string, options = {}) => deploy(service(name, options, { send: subscriber(name) }));
  const redeliver = (to: string) => op.text("events", "redeliver", "paid", to, "--yes").then(takeRuns);
  const first = await release("mail");
  await op.text("tags", "set", "mail", "customer=$.customer");
  await emit();
  const second = await release("notify", { renamedFrom: "mail" });
  await release("inbox", { renamedFrom: "notify" });
  await release("inbox");
  assert.deepEqual(await emit(), ["inbox"]);
  assert.equal((await op.lines("invocations", "list", "--tag", "customer=ada")).length, 2);
  assert.deepEqual(await redeliver("inbox/send"), []);
  await rollBack(first.id, "mail");
  assert.deepEqual(await emit(), ["mail"]);
  assert.deepEqual(await redeliver("mail/send"), []);
  await rollBack(second.id, "mail");
  assert.deepEqual(await emit(), ["inbox"]);
});

test("a former name that is given to another handler does not hide that handler's events from a redelivery", async (t) => {
  const { op, deploy, subscriber, emit, takeRuns } = await startReleaseSeries(t);
  await deploy(shop({ add: subscriber("add") }));
  await emit();
  await deploy(shop({ credit: subscriber("credit", { renamedFrom: "add" }) }));
  await deploy(shop({ add: subscriber("other"), credit: async () => {} }));
  await emit();
  await deploy(shop({ add: subscriber("other"), credit: subscriber("credit") }));
  await op.text("events", "redeliver", "paid", "shop/credit", "--yes");
  assert.deepEqual(await takeRuns(), ["credit"]);
});

test("a rollback does not stop another application that reuses a former name", async (t) => {
  const { deploy, subscriber, emit, rollBack } = await startReleaseSeries(t);
  const release = (name: string, options = {}) => deploy(service(name, options, { send: subscriber(name) }));
  await release("notify", { renamedFrom: "mail" });
  const good = await release("notify");
  await release("mail");
  await release("notify");
  await rollBack(good.id, "notify");
  assert.deepEqual(await emit(), ["mail", "notify"]);
});

test("a second rename after a rollback repeats no event of the first new name", async (t) => {
  const { op, deploy, subscriber, emit, rollBack, takeRuns } = await startReleaseSeries(t);
  const release = (name: string, options = {}) => deploy(service(name, options, { send: subscriber(name) }));
  const first = await release("mail");
  await release("notify", { renamedFrom: "mail" });
  assert.deepEqual(await emit(), ["notify"]);
  await rollBack(first.id, "mail");
  assert.deepEqual(await emit(), ["mail"]);
  await release("inbox", { renamedFrom: "mail" });
  assert.deepEqual(await emit(), ["inbox"]);
  await op.text("events", "redeliver", "paid", "inbox/send", "--yes");
  assert.deepEqual(await takeRuns(), []);
});
