import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { serveAdmin } from "../../../monitoring/incidents/testing/harness-admin.ts";
import { WatchHarness } from "../../../monitoring/incidents/testing/watch-harness.ts";
import { adminAt } from "../../testing/admin-reader.ts";

const retry = { attempts: 100, initial: "1h", max: "1h" } as const;
const shop = service("shop", {
  done: async () => {},
  fail: handler({ retry }, () => Promise.reject(new Error("no price"))),
  nap: (ctx) => ctx.sleep("1d"),
  restock: handler({ schedule: { cron: "@yearly" } }, async () => {}),
});
const approval = workflow(
  "approval",
  { promises: { decision: z.string() } },
  (ctx) => ctx.promise("decision"),
  {},
);

test("the counts need no checkpoint, and are the same after a restart", async (t) => {
  const harness = await WatchHarness.start(t, [shop, approval]);
  const open = async () => adminAt(await serveAdmin(t, harness));
  const { client, engine, clock } = harness.past;
  const admin = await open();
  await harness.setRule("handler:shop/*", { concurrency: 50 });
  for (const target of [shop.done, shop.fail, shop.fail]) await client.send(target);
  const { invocationId: id } = await client.send(shop.nap);
  await client.send(approval, "a1");
  await harness.past.advanceTo(clock.now() + 5_000);
  await admin(`/invocations/${id}/pause`, {});
  await harness.past.advanceTo(clock.now() + 1_000);

  const expected = {
    inFlight: 4,
    backingOff: 2,
    paused: 1,
    services: 2,
    schedules: 1,
    limitRules: 1,
    runningJobs: 0,
  };
  const checkpoint = t.mock.method(engine, "checkpoint");
  const { decisions: _decisions, ...counts } = await admin("/counts");
  assert.deepEqual(counts, expected);
  assert.equal(checkpoint.mock.callCount(), 0);

  await engine.checkpoint();
  assert.deepEqual(await admin("/counts"), { ...expected, decisions: 1 });
  await harness.release("first", [shop, approval]);
  const { inFlight, paused, decisions } = await (await open())("/counts");
  assert.deepEqual([inFlight, paused, decisions], [4, 1, 1]);
});
