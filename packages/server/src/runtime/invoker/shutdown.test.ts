import assert from "node:assert/strict";
import { it } from "node:test";

import { InvokerShutdown } from "./shutdown.ts";

const rowOf = (id: string, handler = "work") => ({ id, target: { service: "jobs", handler } });

/** Returns a shutdown with one attempt, "slow", whose step never ends. */
function withRunningStep(transport = { handsOver: false }, isExecutingStep = () => true) {
  let elapsed = 0;
  let timers = [];
  const attempt = { ...rowOf("slow"), ...transport, silentMs: () => 0, recordActivity() {} };
  const shutdown = new InvokerShutdown({
    clock: { elapsed: () => elapsed, after: (_ms, run) => timers.push(run) },
    attempts: [attempt],
    watch: { isExecutingStep, executingSteps: () => [1] },
    invoker: { isClosed: false, isRecording: false, askToSuspend() {}, flush() {} },
    startDelayed() {},
  });
  const advance = async (ms: number): Promise<void> => {
    elapsed += ms;
    const due = timers;
    timers = [];
    for (const run of due) run();
    await new Promise(setImmediate);
  };
  return { shutdown, advance };
}

it("a drain is final, also if an earlier or later attempt to quiesce gives up", async () => {
  const { shutdown, advance } = withRunningStep();
  const results = [shutdown.quiesce(100), shutdown.drain({ ms: 100, handOverMs: 100 }, () => true)];
  results.push(shutdown.quiesce(100));
  await advance(100);
  assert.deepEqual(await Promise.all(results), [false, undefined, false]);
  assert.deepEqual([shutdown.phase, shutdown.mayStart(rowOf("new"))], ["draining", false]);
});

it("an invocation that is left to the next leader may not start again, while others may", async () => {
  const { shutdown, advance } = withRunningStep();
  const served = shutdown.serveDuringSlowSteps(1_000);
  assert.equal(shutdown.mayStart(rowOf("slow")), true);
  await advance(500);
  await advance(500);
  await served;
  const quiesced = shutdown.quiesce(100);
  assert.equal(shutdown.mayStart(rowOf("new")), false);
  await advance(100);
  assert.equal(await quiesced, false);
  assert.deepEqual([shutdown.mayStart(rowOf("slow")), shutdown.mayStart(rowOf("new"))], [false, true]);
});

it("a step that can be handed over delays a handover only if it may be repeated", async () => {
  for (const mayRepeatSteps of [false, true]) {
    const { shutdown, advance } = withRunningStep({ handsOver: true, mayRepeatSteps });
    const quiesced = shutdown.quiesce(100);
    await advance(100);
    assert.equal(await quiesced, !mayRepeatSteps);
  }
});

it("an attempt that may repeat steps must suspend before a handover, because its next step can start at any time", async () => {
  let requests = 0;
  const session = { requestSuspend: () => requests++ };
  const { shutdown, advance } = withRunningStep(
    { handsOver: true, mayRepeatSteps: true, session },
    () => false,
  );
  const quiesced = shutdown.quiesce(100);
  await advance(100);
  assert.deepEqual([await quiesced, requests], [false, 1]);
});

it("a planned handover gives a step the whole drain timeout if the successor may repeat it", async () => {
  for (const [isPlanned, mayRepeatSteps] of [
    [true, true],
    [true, false],
    [false, true],
  ]) {
    const { shutdown, advance } = withRunningStep({ handsOver: true, mayRepeatSteps });
    if (isPlanned) shutdown.beginHandover();
    let isDrained = false;
    void shutdown.drain({ ms: 1_000, handOverMs: 100 }, () => true).then(() => (isDrained = true));
    await advance(500);
    assert.equal(isDrained, !(isPlanned && mayRepeatSteps));
    await advance(500);
    assert.equal(isDrained, true);
  }
});
