/** Answers the questions of a repair from the providers' books and the applications' descriptions. */
import assert from "node:assert/strict";

import type { InvocationDetail, RepairQuestion } from "@holdfast/client";

import type { Application } from "./applications/application.ts";

/** A question without a true answer fails the seed. */
export function truthfulAnswer(
  applications: readonly Application[],
  { kind, step: row, answers }: RepairQuestion,
  invocation: InvocationDetail,
): string {
  const { id, service, tags, status, createdAt } = invocation;
  // A row can add its topic to the name of the step, as in "charge (reused key)".
  const step = row?.replace(/ \(.*\)$/, "");
  const subject = tags?.["subject"];
  const isListed = (list: "stepsToRerun" | "stepsWithUuids"): boolean =>
    applications.some((application) => application[list]?.some((name) => name === step));

  switch (kind) {
    // A step that handles errors, or depends on an undone step, is no longer valid.
    case "after-failure":
    case "after-undo":
    case "outdated-result":
      return isListed("stepsToRerun") ? "rerun" : "keep";
    case "reused-key":
      return isListed("stepsToRerun") || !isInEffect(applications, step, invocation) ? "rerun" : "keep";
    case "undo-failed":
    case "undo-unknown":
    case "unknown-outcome":
      return isInEffect(applications, step, invocation) ? "keep" : "rerun";
    case "old-signal":
    case "old-awakeable":
    case "late-signal": {
      // A restart that has paused asks about the messages that preceded it.
      const before = status === "completed" ? Infinity : Date.parse(createdAt);
      return applications.some((each) => each.areMessagesValid?.(subject ?? "", before)) ? "keep" : "rerun";
    }
    case "reused-random":
      return isListed("stepsWithUuids") ? "skip" : "keep";
    // A changed step may be the same work under another name, so only the original code is safe.
    case "changed-code":
      return answers.some(({ value }) => value === "keep") ? "keep" : "skip";
    // No error handling reverses a step, and no call's input contains a step's result.
    case "reversed":
    case "computed-input":
      return "keep";
    // No step's request depends on state that can change meanwhile.
    case "old-state":
      return "keep";
    case "state-changed":
      return "reread-state";
    // The applications declare which work supersedes other work, so all other work is still wanted.
    case "later-call":
    case "call-order":
      return "restart";
    // No callee with a key needs its caller's earlier steps.
    case "callee-first":
      return "restart";
    // The crashes have another cause than the invocation.
    case "crash-loop":
      return "resume";
    // A release is rolled back on suspicion, and its code is correct for the work that it has started.
    case "rolled-back":
      return "resume";
    // Only the caller of a removed handler needs newer code, and it is moved later. The others have paused in an outage.
    case "older-deployment":
      return applications.some(({ callerService }) => callerService === service) ? "skip" : "resume";
    default:
      return assert.fail(`The operator cannot answer the question "${kind}" about "${step}" of ${id}`);
  }
}

function isInEffect(
  applications: readonly Application[],
  step: string | undefined,
  { id, tags, journal }: InvocationDetail,
): boolean {
  const subject = tags?.["subject"];
  const provider = applications
    .flatMap(({ providers }) => providers)
    .find((each) => step !== undefined && [each.step, each.renamedStep].includes(step));
  assert.ok(provider !== undefined, `The operator cannot check "${step}" of ${id}`);
  // A batch has no single subject.
  const key =
    subject === undefined
      ? journal.find(({ name }) => name === step)?.idempotencyKey
      : provider.requests.findLast((request) => request.subject === subject)?.key;
  return provider.entries().some((entry) => entry.key === key);
}
