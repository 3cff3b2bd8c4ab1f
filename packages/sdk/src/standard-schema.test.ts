import assert from "node:assert/strict";
import { it } from "node:test";

import { firstIssues, schemaIssuesText } from "./standard-schema.ts";

it("reports the first 1,000 issues, and counts the others", () => {
  const issues = Array.from({ length: 1_500 }, (_, index) => ({ message: "required", path: [index, "id"] }));
  assert.equal(schemaIssuesText(issues.slice(0, 2)), "[0].id: required; [1].id: required");
  assert.match(schemaIssuesText(issues), /; \[999\]\.id: required; and 500 more$/);
  assert.deepEqual(firstIssues(issues), issues.slice(0, 1_000));
});
