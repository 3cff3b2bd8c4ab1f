import assert from "node:assert/strict";
import { test } from "node:test";

import { object, service } from "@holdfast/sdk";

import { paid, shop, startReleaseSeries } from "./testing/release-series.ts";

test("no removal, registration or rollback revives a retired service", async (t) => {
  const { op, admin, deploy, subscriber, emit, rollBack } = await startReleaseSeries(t);
  const coupons = (label: string) => service("coupons", { grant: subscriber(label) });
  const first = await deploy(shop(), coupons("v1"));
  const second = await deploy(shop(), coupons("v2"));
  assert.match((await deploy(shop())).triggers[0].warning, /holdfast services retire coupons$/);
  await op.refused(2, "usage", "services", "retire", "coupons");
  await op.refused(3, "service-not-found", "services", "retire", "coupon", "--yes");
  assert.match(
    await op.text("services", "retire", "coupons", "--dry-run"),
    /removed +event subscription +paid/,
  );
  assert.deepEqual(await emit(), ["v2"]);

  await op.text("services", "retire", "coupons", "--yes");
  assert.equal((await admin.services.retire("coupons")).changed, false);
  await assert.rejects(rollBack(first.id, "coupons"), /is retired/);
  for (const change of [
    () => admin.deployments.register({ url: first.url }),
    async () => assert.match(String((await rollBack(first.id)).warnings), /coupons stays retired/),
    () => admin.deployments.remove(second.id),
    () => deploy(shop(), coupons("v4")),
  ]) {
    await change();
    assert.deepEqual(await emit(), []);
    await assert.rejects(op.client.call(coupons("").grant, 1), { code: "service-not-found" });
    assert.deepEqual(
      (await admin.services.list()).map(({ name }) => name),
      ["shop"],
    );
  }
  await op.text("services", "reinstate", "coupons", "--yes");
  assert.deepEqual(await emit(), ["v4"]);
  const actions = (await op.lines("audit"))
    .map(({ action }) => action)
    .filter((each) => each.endsWith(" service"));
  assert.deepEqual(actions.map(String).sort(), ["reinstate service", "retire service"]);
});

test("accepted work finishes on the last code of a retired service, and its state is kept", async (t) => {
  const { op, admin, deploy, rollBack } = await startReleaseSeries(t);
  const carts = (label: string) =>
    object("carts", {
      fill: async (ctx) => {
        ctx.state.set("by", label);
        return label;
      },
    });
  const order = (ctx) => ctx.call(carts("").fill, "b");
  const first = await deploy(shop({ order }), carts("v1"));
  const second = await deploy(shop({ order }), carts("v2"));
  const calls = [
    await admin.services.send("shop", "order", { delay: "1h" }),
    await admin.services.send("carts", "fill", { key: "a", delay: "1h" }),
  ];
  assert.equal((await admin.services.retire("carts")).inFlight, 1);
  await rollBack(first.id);
  for (const { invocationId } of calls) {
    await assert.rejects(admin.deployments.remove(second.id), { code: "deployment-in-use" });
    await op.text("invocations", "reschedule", invocationId, "--delay", "0s");
    assert.equal(await op.outcome(invocationId), "v2");
  }
  const late = await admin.services.send("shop", "order");
  assert.match(JSON.stringify(await op.reaches(late.invocationId, "backing-off")), /is retired/);
  await admin.deployments.remove(second.id);
  assert.match(await op.text("state", "get", "carts/a"), /v2/);
});

test("an open batch of a retired service keeps its deployment in use", async (t) => {
  const { op, admin, deploy, subscriber } = await startReleaseSeries(t);
  const { id } = await deploy(
    service("usage", { book: subscriber("book", { batch: { size: 9, within: "1h" } }) }),
  );
  await op.client.emit(paid, 1);
  assert.match(String((await admin.services.retire("usage")).notes), /1 event is waiting.* will run on dp_/);
  assert.partialDeepStrictEqual(await admin.deployments.get(id), { status: "draining", waitingCalls: 1 });
});
