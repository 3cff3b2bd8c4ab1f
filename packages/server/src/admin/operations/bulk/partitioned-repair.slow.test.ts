import assert from "node:assert/strict";
import { it } from "node:test";

import { handler, object, service } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { partitionedAdmin } from "../../testing/partitioned-admin.ts";

it("holds restarts for failure handlers in other partitions, and serves repeated HTTP calls from them", async (t) => {
  const [outage, gate] = [new Outage(), new Gate()];
  const support = service("support", { report: (ctx) => ctx.run("report", () => gate.pass()) });
  const box = object("box", {
    pack: handler({ onFailure: support.report }, (ctx) => outage.step(ctx, ctx.key).then(() => "done")),
  });
  const { get, post, counted, keyIn, ingressUrls } = await partitionedAdmin(t, [support, box], {
    "partitions.pinned": ["support"],
  });
  const keys = [0, 1, 2].map((partition) => keyIn(partition));
  const call = (key) =>
    fetch(`${ingressUrls[0]}/box/${key}/pack`, { method: "POST", headers: { "idempotency-key": "k" } });
  for (const key of keys) assert.equal((await call(key)).status, 500);
  await until(() => gate.arrivals === 3);
  outage.end();
  await post("/invocations/bulk", {
    action: "restart",
    fromCommand: "failed",
    filter: { result: "failure" },
  });
  await counted("status=ready", 3);
  const repeated = keys.map(call);
  for (const { reason } of (await get("/invocations?status=ready")).items)
    assert.match(reason.text, /waiting for the failure handler inv_/);
  assert.deepEqual(outage.done, []);
  gate.open();
  for (const response of await Promise.all(repeated)) assert.equal(await response.json(), "done");
  const output = await fetch(`${ingressUrls[0]}/restate/invocation/box/${keys[1]}/pack/k/output`);
  assert.equal(await output.json(), "done");
  assert.equal(outage.done.length, 3);
});
