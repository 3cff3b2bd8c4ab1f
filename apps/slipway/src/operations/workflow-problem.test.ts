import assert from "node:assert/strict";
import { it } from "node:test";

import { workflowProblem } from "./workflow-problem.ts";

it("a crash is reported as a problem only if it delays the deployment", () => {
  const lastFailure = { code: 500, errorCode: "engine-crashed", message: "The engine crashed" };
  assert.equal(workflowProblem({ status: "running", lastFailure }), undefined);
  assert.equal(
    workflowProblem({ status: "running", nextRetryAt: new Date(5).toISOString(), lastFailure })?.nextTryAt,
    5,
  );
  assert.equal(workflowProblem({ status: "paused", lastFailure })?.isPaused, true);
  const own = { code: 500, errorCode: "internal", message: "no such table" };
  assert.equal(workflowProblem({ status: "running", lastFailure: own })?.message, "no such table");
});

it("a store outage is recognized by the code of the failed step, whatever its message says", () => {
  const lastFailure = { code: 500, message: "StoreUnavailableError: Down.", relatedEntry: { name: "fetch" } };
  const workflow = { status: "running", lastFailure };
  const outage = { name: "fetch", status: "failed", note: "Down.", result: '{"code":"store_unavailable"}' };
  const retry = { name: "fetch", status: "begun", note: null, result: null };
  assert.equal(workflowProblem(workflow, [outage, retry]).storeOutage, "Down.");
  assert.equal(workflowProblem(workflow, [outage, { ...outage, result: null }]).storeOutage, undefined);
  assert.equal(workflowProblem(workflow, [{ ...outage, name: "build" }]).storeOutage, undefined);
});
