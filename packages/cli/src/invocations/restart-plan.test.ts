import assert from "node:assert/strict";
import { test } from "node:test";

import { formatRestartPlan } from "./apply-action.ts";

const pay = { commandIndex: 1, type: "Run", name: "pay", succeeded: true };

function warningsFor(kept, again = []) {
  const plan = { fromCommand: 1, kept, keptCount: kept.length, again, againCount: again.length };
  return formatRestartPlan({ plan }, false).filter((line) => line.startsWith("Warning"));
}

test("a plan that keeps later steps does not start from the beginning, and says how to repeat one", () => {
  const plan = {
    fromCommand: 0,
    kept: [{ ...pay, choiceName: "pay" }],
    keptCount: 1,
    again: [],
    againCount: 0,
  };
  assert.deepEqual(formatRestartPlan({ reason: "a step failed", plan }, true, true), [
    "Restarts: a step failed",
    "Kept:",
    "  1  Run pay",
    "To repeat a kept step, add --repeat-step with its number or name.",
  ]);
});

test("a restart warns about a step that may have been reversed and keeps its result or its key", () => {
  assert.match(warningsFor([{ ...pay, undo: "succeeded" }]).join(), /step 1 \(pay\) was undone/);
  assert.match(warningsFor([{ ...pay, undo: "failed" }]).join(), /undo of step 1 \(pay\) failed/);
  assert.equal(warningsFor([], [{ ...pay, succeeded: false, sameKey: true, undo: "failed" }]).length, 1);
  assert.deepEqual(warningsFor([pay], [{ ...pay, undo: "succeeded" }]), []);
});
