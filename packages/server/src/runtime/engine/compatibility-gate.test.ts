import assert from "node:assert/strict";
import { describe, it } from "node:test";

import {
  harnessManifest,
  PartitionHarness,
  registration,
  waitTicks,
} from "../processor/testing/partition-harness.ts";
import { FirstAttemptReplayGate } from "./compatibility-gate.ts";

/** Returns a gate that is checking a call, which has then been killed and purged. */
async function gateAfterPurge(t) {
  const harness = await PartitionHarness.open();
  t.after(() => harness.processor.close());
  const { processor, clock, performed } = harness;
  const passed = [];
  const checks = [];
  const gate = new FirstAttemptReplayGate({
    engine: { tables: processor.tables },
    invoker: { perform: ({ kind }) => passed.push(kind), send: () => {} },
    check: () => new Promise((resolve) => checks.push(resolve)),
    processor,
    transportFor: () => ({}),
  });
  const propose = async (body) => {
    assert.ok((await processor.propose(body)).ok, body.kind);
    for (const effect of performed.splice(0)) gate.perform(effect);
  };
  const call = { ...harness.invoke(), idempotencyKey: "key" };
  const { id } = call;
  /** A call is checked if its service changes deployments between its acceptance and its start. */
  const startChecked = async (deployment) => {
    await propose({ ...call, startAt: clock.now() + 1_000 });
    await harness.advance(1);
    await propose(registration(deployment, `in-process:${deployment}`, harnessManifest));
    await harness.advance(1_000);
    for (const effect of performed.splice(0)) gate.perform(effect);
  };
  await startChecked("dp_second");
  assert.equal(checks.length, 1);
  await propose({ kind: "kill", id });
  await propose({ kind: "purge", id, journalOnly: false });
  passed.length = 0;
  return { call, passed, checks, propose, startChecked };
}

describe("the check of a purged call whose ID is reused", () => {
  it("does not keep the deliveries of the new call", async (t) => {
    const { call, passed, propose } = await gateAfterPurge(t);
    await propose(call);
    const result = { kind: "void" };
    await propose({ kind: "signal", id: call.id, index: undefined, name: "go", result, cause: "test" });
    assert.deepEqual(passed, ["start-attempt", "deliver"]);
  });

  it("leaves the start of the new call to that call's own check", async (t) => {
    const { passed, checks, startChecked } = await gateAfterPurge(t);
    await startChecked("dp_third");
    for (const [index, hasStarted] of [false, true].entries()) {
      checks[index](undefined);
      await waitTicks();
      assert.equal(passed.includes("start-attempt"), hasStarted);
    }
  });
});
