import assert from "node:assert/strict";
import { it } from "node:test";

import { serve, service } from "@holdfast/sdk";
import { MemoryLog, MemoryStore } from "@holdfast/storage";
import { until } from "@holdfast/testkit";

import { systemClock } from "../../base/clock.ts";
import { LocalClient } from "../../hosts/embedded/local-client.ts";
import { Engine } from "../engine/engine.ts";
import { registration } from "../processor/testing/partition-harness.ts";
import { InvokerShutdown } from "./shutdown.ts";

it("each step gets the whole drain timeout, also if it starts while a stopping leader serves", async (t) => {
  await using opened = new AsyncDisposableStack();
  const steps = { early: Promise.withResolvers<void>(), late: Promise.withResolvers<void>() };
  const jobs = service("jobs", { work: (ctx, name) => ctx.run("work", () => steps[name].promise) });
  const { url } = opened.adopt(await serve({ services: [jobs], port: 0 }), (served) => served.close());
  let elapsed = 0;
  const clock = { ...systemClock, elapsed: () => elapsed };
  const parts = { clock, log: await MemoryLog.open(), store: await MemoryStore.open(), drainMs: 2_000 };
  const engine = await Engine.open({ ...parts, onFailed: assert.fail, onWarning() {} });
  opened.defer(() => (steps.early.resolve(), steps.late.resolve(), engine.abandon()));
  await engine.propose(registration(engine.deploymentId(), url, await engine.discover(url, {})));
  const start = async (name: string): Promise<void> => {
    const { invocationId } = await new LocalClient(engine).send(jobs.work, name);
    await until(() => engine.tables.invocations.get(invocationId).open.size > 0);
  };
  let pollCount = 0;
  const { drain } = InvokerShutdown.prototype;
  t.mock.method(InvokerShutdown.prototype, "drain", function (timeouts, shouldContinue) {
    return drain.call(this, timeouts, () => (pollCount++, shouldContinue()));
  });

  await start("early");
  const served = engine.serveDuringSlowSteps();
  elapsed = 1_000;
  await start("late");
  elapsed = 1_600;
  await served;
  let isClosed = false;
  const closed = engine.close().then(() => (isClosed = true));
  await until(() => pollCount > 0);
  elapsed = 2_900;
  pollCount = 0;
  await until(() => isClosed || pollCount > 2);
  assert.equal(isClosed, false);

  // The early step has used up its timeout, so the stop ends although the clock stands still.
  steps.late.resolve();
  await closed;
});
