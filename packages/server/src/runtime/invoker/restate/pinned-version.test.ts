/** Tests that an invocation keeps the protocol version that it started with. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType, type StartMessage } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { script } from "../testing/scripted-endpoint.ts";
import { quickRetries, SessionWorld } from "../testing/session-harness.ts";
import {
  scriptedRestateManifest,
  ScriptedRestate,
  type ScriptedAttempt,
} from "./testing/scripted-restate.ts";

async function openWorld(newest: number): Promise<[ScriptedRestate, SessionWorld]> {
  const endpoint = await ScriptedRestate.listen();
  endpoint.manifest = { ...scriptedRestateManifest, maxProtocolVersion: newest };
  return [endpoint, await SessionWorld.open(endpoint, { settings: quickRetries(9) })];
}

async function reRegister(world: SessionWorld, endpoint: ScriptedRestate, newest: number): Promise<void> {
  endpoint.manifest = { ...scriptedRestateManifest, maxProtocolVersion: newest };
  await world.register(endpoint.url, undefined, true);
}

function spoken({ headers }: ScriptedAttempt): string {
  assert.equal(headers.accept, headers["content-type"]);
  return String(headers["content-type"]).replace("application/vnd.restate.invocation.", "");
}

async function startOf(attempt: ScriptedAttempt): Promise<StartMessage> {
  await until(() => attempt.received.length > 0, "Start");
  const [start] = attempt.messages();
  assert.ok(start?.type === MessageType.Start);
  return start;
}

test("in-flight invocations keep the old protocol version when their deployment is replaced by a newer one", async () => {
  const [endpoint, world] = await openWorld(5);
  await using _ = world;
  const old = await world.client.send(script.go);
  await until(() => endpoint.attempts.length === 1, "the first attempt");
  await reRegister(world, endpoint, 7);
  // Re-registering closed the transport to the old endpoint, which ended the attempt.
  await until(() => endpoint.attempts.length === 2, "the second attempt");
  const [first, second] = endpoint.attempts;
  assert.ok(first && second);
  assert.deepEqual([spoken(first), spoken(second)], ["v5", "v5"]);
  // If the SDK received a seed now, it would generate different random numbers than before.
  assert.equal((await startOf(second)).randomSeed, 0n);
  second.answer();
  second.finish("old");
  assert.equal(await old.attach(), "old");

  const next = await world.client.send(script.go);
  await until(() => endpoint.attempts.length === 3, "the next invocation");
  const third = endpoint.attempts[2];
  assert.ok(third);
  assert.equal(spoken(third), "v7");
  assert.notEqual((await startOf(third)).randomSeed, 0n);
  third.answer();
  third.finish("new");
  assert.equal(await next.attach(), "new");
});

test("the pinned version survives an engine crash", async () => {
  const [endpoint, world] = await openWorld(5);
  await using _ = world;
  const { invocationId } = await world.client.send(script.go);
  await until(() => endpoint.attempts.length === 1, "the first attempt");
  await reRegister(world, endpoint, 6);
  await until(() => endpoint.attempts.length === 2, "the second attempt");
  await world.crash();
  await until(() => endpoint.attempts.length >= 3, "an attempt of the next engine");
  assert.deepEqual(new Set(endpoint.attempts.map(spoken)), new Set(["v5"]));
  assert.equal(world.row(invocationId).restateVersion, 5);
});
