import assert from "node:assert/strict";
import { it } from "node:test";

import { findWorkflowProblem } from "./workflow-problem.ts";

it("a crash is reported as a problem only if it delays the deployment", () => {
  const lastFailure = { code: 500, errorCode: "engine-crashed", message: "The engine crashed" };
  assert.equal(findWorkflowProblem({ status: "running", lastFailure }), undefined);
  assert.equal(
    findWorkflowProblem({ status: "running", nextRetryAt: new Date(5).toISOString(), lastFailure })
      ?.nextTryAt,
    5,
  );
  assert.equal(findWorkflowProblem({ status: "paused", lastFailure })?.isPaused, true);
  const own = { code: 500, errorCode: "internal", message: "no such table" };
  assert.equal(findWorkflowProblem({ status: "running", lastFailure: own })?.message, "no such table");
});

it("a store outage is recognized by the code of the failed step, whatever its message says", () => {
  const lastFailure = { code: 500, message: "StoreUnavailableError: Down.", relatedEntry: { name: "fetch" } };
  const workflow = { status: "running", lastFailure };
  const outage = { name: "fetch", status: "failed", note: "Down.", result: '{"code":"store_unavailable"}' };
  const retry = { name: "fetch", status: "begun", note: null, result: null };
  assert.equal(findWorkflowProblem(workflow, [outage, retry]).storeOutage, "Down.");
  assert.equal(findWorkflowProblem(workflow, [outage, { ...outage, result: null }]).storeOutage, undefined);
  assert.equal(findWorkflowProblem(workflow, [{ ...outage, name: "build" }]).storeOutage, undefined);
});
