import assert from "node:assert/strict";
import { test } from "node:test";

import { Activation } from "./activation.ts";

function held() {
  const starts = [];
  const started = [];
  const activation = new Activation(
    () => starts[starts.push(Promise.withResolvers()) - 1].promise,
    assert.fail,
  );
  activation.hold();
  activation.whenActive(() => started.push("work"));
  return { activation, starts, started };
}

test("a failed activation starts no work, and can be repeated", async () => {
  const { activation, starts, started } = held();
  const failed = activation.activate([]);
  starts[0].reject(new Error("the disk is full"));
  await assert.rejects(failed, /disk is full/);
  assert.deepEqual(started, []);
  const both = Promise.all([activation.activate([]), activation.activate([])]);
  starts[1].resolve();
  assert.deepEqual([await both, started, starts.length], [[true, false], ["work"], 2]);
});

test("an engine that stops during the activation does not confirm it", async () => {
  const { activation, starts, started } = held();
  const pending = activation.activate([]);
  activation.close();
  starts[0].resolve();
  await assert.rejects(pending, { code: "outcome-unknown" });
  assert.deepEqual(started, []);
});
