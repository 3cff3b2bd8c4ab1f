import assert from "node:assert/strict";
import { test } from "node:test";

import { MemoryLog, MemoryStore } from "@holdfast/storage";

import { systemClock } from "../../base/clock.ts";
import { StagedLog } from "../processor/testing/partition-harness.ts";
import { Engine } from "./engine.ts";

test("an effect that cannot be performed fails the engine, and is reported to the embedding program", async () => {
  const failed = Promise.withResolvers<Error>();
  const engine = await Engine.open({
    clock: systemClock,
    log: await MemoryLog.open(),
    store: await MemoryStore.open(),
    onFailed: failed.resolve,
    onWarning: assert.fail,
  });
  engine.submit({ kind: "expire", ids: [], budget: false }, () => {
    throw new Error("cannot tell");
  });
  assert.equal((await failed.promise).message, "cannot tell");
  assert.equal(engine.health().status, "failed");
  engine.abandon();
});

test("health distinguishes the applied position from the durable one, which a crash cannot undo", async () => {
  const log = await StagedLog.open();
  const engine = await Engine.open({
    clock: systemClock,
    log,
    store: await MemoryStore.open(),
    onFailed: assert.fail,
    onWarning: assert.fail,
  });
  assert.equal(engine.health().appliedPosition, engine.health().durablePosition);
  log.isHeld = true;
  const proposed = engine.propose({ kind: "expire", ids: [], budget: false });
  const { appliedPosition, durablePosition } = engine.health();
  assert.equal(appliedPosition, durablePosition + 1);
  log.resume();
  await proposed;
  assert.equal(engine.health().durablePosition, appliedPosition);
  await engine.close();
});
