import assert from "node:assert/strict";
import { test } from "node:test";

import { actionText } from "./action-text.ts";

test("an action is shown in the past tense", () => {
  assert.equal(actionText("roll back"), "rolled back");
  assert.equal(actionText("set limit"), "set limit");
  assert.equal(actionText("resume many"), "resumed invocations matching");
  assert.equal(actionText("stop kill many"), "stopped the bulk kill of invocations matching");
});

test("an unknown action is shown unchanged", () => {
  assert.equal(actionText("unreadable"), "unreadable");
});
