import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { FailureReport } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { DEPLOYMENT, manifest } from "../../../ingress/testing/ingress-harness.ts";
import { value } from "../../../runtime/engine/testing/fake-engine.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";

const HOUR_MS = 3_600_000;
const NEXT = "dp_12nGQpCJkN4m8oJXsKRlVqT";

function failing(message: string) {
  return () => ({ kind: "failure", failure: { code: 500, message } }) as const;
}

async function deploy(harness: AdminHarness, id: string): Promise<void> {
  const outcome = await harness.engine.propose({
    kind: "register-deployment",
    id,
    url: `http://${id}.example`,
    manifest,
    metadata: {},
    headers: {},
    force: false,
    breaking: false,
    dryRun: false,
  });
  assert.ok(outcome.ok);
}

async function failures(harness: AdminHarness, query = ""): Promise<FailureReport> {
  return (await harness.get(`/invocations/failures${query}`)).json;
}

describe("failures", () => {
  it("exclude interrupted attempts, unless the invocation failed before or is interrupted repeatedly", async () => {
    const harness = await AdminHarness.start();
    const cases = {
      restarted: ["engine-restarted"],
      crashed: ["engine-crashed", "engine-crashed"],
      redeployed: ["connection-lost", "deployment-unavailable"],
      failing: ["handler-error", "engine-restarted"],
      dying: ["connection-lost", "connection-lost"],
    };
    for (const [key, codes] of Object.entries(cases)) {
      const id = await harness.invoke({ service: "Deploy", handler: "run", key });
      for (const code of codes) {
        const row = () => harness.engine.tables.invocations.get(id) ?? assert.fail();
        const counted = code === "connection-lost" || code === "handler-error";
        const loss = { code, message: `${key}: ${code}`, counted, pause: false, retryDelayMs: 0 };
        await harness.engine.propose({ kind: "attempt-lost", id, attempt: row().attempt, ...loss });
        assert.equal(row().status, "running");
      }
    }
    const { items } = await failures(harness);
    assert.deepEqual(items.map(({ message }) => message).toSorted(), [
      "dying: connection-lost",
      "failing: handler-error",
    ]);
    await harness.close();
  });

  it("are grouped by error, and report the deployment that introduced them", async () => {
    const harness = await AdminHarness.start();
    const { engine } = harness;
    const call = async (handler: string, times: number): Promise<void> => {
      for (let index = 0; index < times; index++) await harness.invoke({ service: "Greeter", handler });
    };
    engine.handlers.set("Greeter/greet", () => value("hello"));
    engine.handlers.set("Greeter/fail", failing("seat 12 is taken"));
    await call("greet", 1);
    await call("fail", 1);
    engine.time += HOUR_MS;
    await deploy(harness, NEXT);
    const deployedAt = engine.time;
    engine.handlers.set("Greeter/greet", failing("name of guest 7 is null"));
    engine.handlers.set("Greeter/fail", failing("seat 99 is taken"));
    engine.time += HOUR_MS;
    await call("greet", 3);
    await call("fail", 1);
    // The fake engine's outcomes arrive a few ticks later.
    await until(async () => (await failures(harness)).items.reduce((sum, { count }) => sum + count, 0) === 5);

    const { items, lastDeployment } = await failures(harness);
    assert.equal(lastDeployment?.id, NEXT);
    const [created, known] = items;
    assert.deepEqual(created?.newWith, { id: NEXT, at: new Date(deployedAt).toISOString() });
    assert.deepEqual([created?.handler, created?.count, created?.open], ["greet", 3, 0]);
    assert.deepEqual([known?.message, known?.count, known?.newWith], ["seat 99 is taken", 2, undefined]);
    assert.deepEqual(
      known?.deployments.map(({ id }) => id),
      [DEPLOYMENT, NEXT],
    );
    assert.equal(known?.parts.length, 24);

    const filter = `failureGroup=${created?.id}`;
    const listed = (await harness.get(`/invocations?${filter}`)).json.items;
    assert.deepEqual(
      listed.map(({ handler }: { handler: string }) => handler),
      ["greet", "greet", "greet"],
    );
    assert.equal((await harness.get(`/invocations/count?${filter}`)).json.total, 3);
    assert.equal((await failures(harness, "?service=Counter")).items.length, 0);
    const recent = new Date(engine.time - HOUR_MS / 2).toISOString();
    assert.equal((await failures(harness, `?after=${recent}&handler=fail`)).items[0]?.count, 1);
    await harness.close();
  });

  it("are not attributed to a deployment if there is no earlier data", async () => {
    const harness = await AdminHarness.start();
    await deploy(harness, NEXT);
    harness.engine.handlers.set("Greeter/greet", failing("no"));
    await harness.invoke({ service: "Greeter", handler: "greet" });
    await until(async () => (await failures(harness)).items.length === 1);
    assert.equal((await failures(harness)).items[0]?.newWith, undefined);
    await harness.close();
  });

  it("are marked as stale while the store cannot be written, and an invalid time is rejected", async () => {
    const harness = await AdminHarness.start();
    harness.engine.healthNow = { status: "degraded" };
    harness.engine.checkpoint = () => new Promise(() => {});
    assert.equal((await failures(harness)).isOld, true);
    for (const query of ["?after=soon", "?after=2030-01-02&until=2030-01-01", "?servce=x"])
      assert.equal((await harness.get(`/invocations/failures${query}`)).status, 400, query);
    await harness.close();
  });
});
