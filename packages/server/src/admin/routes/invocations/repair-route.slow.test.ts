/** Tests the repair route on several partitions. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { handler, object, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { serveAdmin } from "../../../monitoring/incidents/testing/harness-admin.ts";
import { QueryHarness } from "../../../sql/testing/query-harness.ts";
import { answerAll, openKinds } from "../../operations/repair/testing/repair-harness.ts";
import { partitionedAdmin } from "../../testing/partitioned-admin.ts";

const SINCE = "2020-01-01T00:00:00Z";

async function serve(t) {
  const outage = new Outage();
  const box = object("box", {
    pack: (ctx, name) => (name === "newer" ? Promise.resolve() : outage.step(ctx, name)),
    sync: handler({ retry: { attempts: 1, whenExhausted: "pause" } }, (ctx, name) =>
      ctx.run("request", () => outage.retryable(name)),
    ),
  });
  const order = workflow("order", (ctx, key) => ctx.call(box.pack, key, "callee"));
  const admin = await partitionedAdmin(t, [box, order]);
  const repair = async (body) => {
    const { id } = await admin.post("/invocations/repair", body);
    await until(async () => (await admin.get(`/invocations/bulk/${id}`)).finished);
    return admin.get(`/invocations/bulk/${id}`);
  };
  return { ...admin, outage, repair };
}

it("repairs in every partition, asks about a callee in another one, and records the repair", async (t) => {
  const { outage, repair, send, counted, keyIn, get } = await serve(t);
  for (const partition of [0, 1, 2]) {
    for (const name of ["a", "b"]) await send(`/box/${keyIn(partition)}/pack`, `${partition}${name}`);
    await send(`/box/paused-${partition}/sync`, `${partition}c`);
  }
  await send("/order/1/run", "overtaken");
  await counted("result=failure", 8);
  await counted("status=paused", 3);
  await send("/box/overtaken/pack", "newer");
  await counted("result=success", 1);
  outage.end();
  const first = await repair({ plan: (await repair({ since: SINCE, dryRun: true })).id });
  assert.deepEqual([first.repair.resumed, first.repair.restarted], [3, 6]);
  assert.deepEqual([first.action, openKinds(first.repair)], ["restart", ["later-call 1"]]);
  await counted("result=success", 10);
  for (const partition of ["0", "1", "2"])
    assert.ok(outage.done.indexOf(`${partition}a`) < outage.done.indexOf(`${partition}b`));

  const answers = answerAll(first.repair, "restart");
  const second = await repair({ plan: (await repair({ since: SINCE, answers, dryRun: true })).id });
  await counted("result=success", 12);
  assert.deepEqual([outage.done.length, outage.done.at(-1)], [10, "callee"]);
  const entry = (await get("/audit")).items.find(({ jobId }) => jobId === second.id);
  assert.deepEqual(
    [entry.action, entry.detail, entry.outcome],
    ["repair", `${first.repair.questions[0].id}=restart`, "1 done"],
  );
});

it("rejects a request without a selection, and one that would change something without a plan", async (t) => {
  const harness = await QueryHarness.start(t);
  const rejections = [
    [400, { dryRun: true }],
    [400, { dryRun: true, service: "box" }],
    [400, { dryRun: true, ids: [] }],
    [400, { dryRun: true, since: SINCE, until: "2019-01-01T00:00:00Z" }],
    [400, { dryRun: true, since: SINCE, isRepair: false }],
    [400, { dryRun: true, since: SINCE, plan: "bulk_1" }],
    [400, { since: SINCE }],
    [400, { plan: "bulk_1", answers: {} }],
    [404, { plan: "bulk_1" }],
    [404, { dryRun: true, incident: "inc_1" }],
  ];
  for (const [status, body] of rejections)
    assert.equal((await harness.post(body, {}, "/invocations/repair")).status, status, JSON.stringify(body));
});

it("rejects a repair while the data has the format of the previous release", async (t) => {
  const { engine } = await new Outage().start(t, [], { edition: 9 });
  const { url, token } = await serveAdmin(t, { past: engine });
  const response = await fetch(`${url}/invocations/repair`, {
    method: "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify({ since: SINCE, dryRun: true }),
  });
  assert.equal(response.status, 409);
  assert.match(await response.text(), /upgrade-unfinished.*finish-upgrade/);
});
