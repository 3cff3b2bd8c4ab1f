import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";
import { StepExhaustedError, TerminalError } from "@holdfast/sdk";

import { stepFailureOf, wasRefused, type Step } from "./history.ts";

/** Builds a failed step as older SDKs recorded it, with the error name and no marker for earlier executions. */
function failedWith({ name, message }: Error): Step {
  const failure = stepFailureOf({ code: 500, message, metadata: [["holdfast.name", name]] });
  return { command: { type: MessageType.Run, completionId: 1 }, failure, isLate: false } as Step;
}

test("a step that exhausted its attempts under an older SDK has an unknown outcome", () => {
  assert.equal(wasRefused(failedWith(new StepExhaustedError("no answer"))), false);
  assert.equal(wasRefused(failedWith(new TerminalError("declined"))), true);
});
