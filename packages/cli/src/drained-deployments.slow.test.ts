import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Operator } from "./testing/operator.ts";

const used = event("used");
const idle = async () => {};
const book = handler({ on: used, batch: { size: 2, within: "1h" } }, idle);

for (const [change, handlers, status] of [
  ["removes its handler", { idle }, "draining"],
  ["removes the option batch", { book: handler({ on: used }, idle) }, "draining"],
  ["keeps its handler", { book }, "drained"],
] as const) {
  test(`the deployment of an open batch is ${status} after a release that ${change}`, async (t) => {
    const op = await Operator.start(t, [service("usage", { book })]);
    const { deployments } = op.client.admin;
    await op.client.emit(used, 1);
    const { url } = await op.serve([service("usage", handlers)]);
    await deployments.register({ url, breaking: true, checkCalls: true });
    assert.equal((await deployments.get(op.first.id)).status, status);
    const removal = deployments.remove(op.first.id);
    await (status === "drained" ? removal : assert.rejects(removal, { code: "deployment-in-use" }));
  });
}

test("only a delayed call that the release cannot run keeps the earlier deployment in use", async (t) => {
  const op = await Operator.start(t, [service("usage", { idle, removed: idle })]);
  const { deployments, services, invocations } = op.client.admin;
  await services.send("usage", "idle", { delay: "1h" });
  const { invocationId } = await services.send("usage", "removed", { delay: "1h" });
  const { url } = await op.serve([service("usage", { idle })]);
  await deployments.register({ url, breaking: true, checkCalls: true });
  await assert.rejects(deployments.remove(op.first.id), { code: "deployment-in-use" });
  await invocations.kill(invocationId);
  await until(async () => (await deployments.get(op.first.id)).status === "drained");
  await deployments.remove(op.first.id);
});

test("a removal right after a release waits until the delayed calls have been checked", async (t) => {
  const op = await Operator.start(t, [service("usage", { idle })]);
  const { deployments, services } = op.client.admin;
  await services.send("usage", "idle", { delay: "1h" });
  const { url } = await op.serve([service("usage", { idle })]);
  await deployments.register({ url, checkCalls: true });
  await deployments.remove(op.first.id);
});

test("an earlier deployment drains again after another release at the current address", async (t) => {
  const op = await Operator.start(t, [service("usage", { idle })]);
  const { deployments, services } = op.client.admin;
  await services.send("usage", "idle", { delay: "1h" });
  const { url } = await op.serve([service("usage", { idle })]);
  for (const release of ["v2", "v3"]) {
    await deployments.register({ url, release, checkCalls: true });
    await until(async () => (await deployments.get(op.first.id)).status === "drained");
  }
});
