import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { ExecutionMonitor } from "./executions.ts";

test("the steps of a failed call block the steps of the key's next call, but not each other", () => {
  const target = { kind: "exclusive", service: "cart", key: "ada" };
  const accounts = { failed: { target, outcome: { result: { kind: "failure" } } }, next: { target } };
  const broken = [];
  const checker = { holds: (id, isTrue) => isTrue || broken.push(id) };
  const monitor = new ExecutionMonitor(checker, { account: (id) => accounts[id] });
  const body = {
    kind: "attempt-messages",
    id: "failed",
    attempt: 2,
    messages: [{ type: MessageType.End, flags: 0, body: new Uint8Array() }],
  };
  monitor.follow({ record: { body }, outcome: { ok: true }, effects: [] });
  const begin = (invocation, execution) => {
    const step = { name: `step ${execution}`, key: `key ${execution}`, fence: execution };
    monitor.observe(
      { kind: "step-began", invocation, execution, attempt: 1, process: 1, elapsed: 0, ...step },
      0,
    );
  };
  // The first attempt was lost and arrives only now.
  begin("failed", 1);
  begin("failed", 2);
  assert.deepEqual(broken, []);
  begin("next", 3);
  assert.deepEqual(broken, ["SDK-4"]);
});

for (const [situation, isStopping, isEngineNew, expected] of [
  ["a new engine cannot reach its stopping process", true, true, []],
  ["its process is stopping, but still connected", true, false, ["INV-5"]],
  ["a new engine can reach its process", false, true, ["INV-5"]],
] as const)
  test(`a step ${expected.length === 0 ? "may" : "must not"} start elsewhere while ${situation}`, () => {
    const account = { target: { kind: "service" } };
    const broken = [];
    const checker = { holds: (id, isTrue) => isTrue || broken.push(id) };
    const monitor = new ExecutionMonitor(checker, { account: () => account });
    const begin = (number) => {
      const numbers = { execution: number, attempt: number, process: number, fence: number };
      monitor.observe(
        { kind: "step-began", invocation: "a", name: "step", key: "key", elapsed: 0, ...numbers },
        0,
      );
    };
    begin(1);
    if (isStopping) monitor.observe({ kind: "handlers-stopping", process: 1 }, 0);
    if (isEngineNew) monitor.follow({ record: { body: { kind: "engine-started" } } });
    begin(2);
    assert.deepEqual(broken, expected);
  });
