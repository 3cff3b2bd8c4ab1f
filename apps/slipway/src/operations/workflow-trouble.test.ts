import assert from "node:assert/strict";
import { it } from "node:test";

import { troubleOf } from "./workflow-trouble.ts";

it("a crash is reported as a problem only if it delays the deployment", () => {
  const lastFailure = { code: 500, errorCode: "engine-crashed", message: "The engine crashed" };
  assert.equal(troubleOf({ status: "running", lastFailure }), undefined);
  assert.equal(
    troubleOf({ status: "running", nextRetryAt: new Date(5).toISOString(), lastFailure })?.nextTryAt,
    5,
  );
  assert.equal(troubleOf({ status: "paused", lastFailure })?.isPaused, true);
  const own = { code: 500, errorCode: "internal", message: "no such table" };
  assert.equal(troubleOf({ status: "running", lastFailure: own })?.message, "no such table");
});
