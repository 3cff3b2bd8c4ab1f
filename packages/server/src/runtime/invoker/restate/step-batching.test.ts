/** Tests how many appends a step needs when its start and its result arrive separately. */

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { MessageType, type ProtocolMessage } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { waitTicks } from "../../processor/testing/partition-harness.ts";
import { script } from "../testing/scripted-endpoint.ts";
import { SessionWorld } from "../testing/session-harness.ts";
import { ManualClock } from "./testing/manual-clock.ts";
import { ScriptedRestate } from "./testing/scripted-restate.ts";

const DEFERRABLE_MS = 1;

/** Starts an attempt that sends `commands` and then starts step 1. `appends` counts the appends from those messages on. */
async function startStep(t: TestContext, ...commands: ProtocolMessage[]) {
  const clock = new ManualClock();
  const endpoint = await ScriptedRestate.listen();
  const world = await SessionWorld.open(endpoint, { clock });
  t.after(() => world[Symbol.asyncDispose]());
  const { invocationId: id } = await world.client.send(script.go);
  await until(() => endpoint.attempts.length === 1, "the attempt");
  const [attempt] = endpoint.attempts;
  assert.ok(attempt);
  const before = world.log.appended.length;
  attempt.answer();
  attempt.send(...commands, { type: MessageType.Run, completionId: 1 });
  await until(() => world.engine.tables.invocations.get(id)?.open.has(1) === true, "the step's start");
  await waitTicks();
  return { clock, attempt, appends: () => world.log.appended.length - before };
}

test("the start and the result of a short step share one append", async (t) => {
  const { clock, attempt, appends } = await startStep(t);
  const result = { kind: "value", value: new Uint8Array(1) } as const;
  attempt.send({ type: MessageType.ProposeRunCompletion, completionId: 1, result });
  await until(() => attempt.received.at(-1)?.type === MessageType.RunCompletion, "the acknowledgement");
  assert.equal(appends(), 1);
  assert.ok(!clock.waits.includes(DEFERRABLE_MS), "no timer remains that could close the next batch early");
});

test("the start of a long step is appended after a short delay", async (t) => {
  const { clock, appends } = await startStep(t);
  assert.equal(appends(), 0);
  clock.runOut(DEFERRABLE_MS);
  await until(() => appends() === 1, "the append");
});

test("the start of a step does not delay the effects of an earlier command", async (t) => {
  const { appends } = await startStep(t, {
    type: MessageType.Sleep,
    completionId: 2,
    wakeUpAt: 1_900_000_000_000,
  });
  await until(() => appends() === 1, "the append");
});
