import assert from "node:assert/strict";
import { it } from "node:test";

import { service } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

it("an attempt that is cancelled while it waits for attemptsMax runs no step", async () => {
  const gate = new Gate();
  const payments = service("payments", { charge: (ctx) => ctx.run("charge", () => gate.pass()) });
  await using engine = await createTestEngine({ services: [payments], limits: { attemptsMax: 1 } });
  await engine.send(payments.charge);
  const delayed = await engine.send(payments.charge);
  await engine.advance("1s");
  assert.equal(statusOf(engine, delayed.invocationId), "running");
  await delayed.cancel();
  gate.open();
  await engine.advance("1s");
  await assert.rejects(delayed.attach(), { status: 409 });
  assert.equal(gate.arrivals, 1);
});
