import assert from "node:assert/strict";
import { test } from "node:test";

import { list } from "../commands/jobs.ts";
import { invocationStatusCell } from "./summary-table.ts";

test("the status of an unsuccessful invocation is its ending, if the server reports one", () => {
  const cell = (fields) => invocationStatusCell({ status: "completed", result: "failure", ...fields });
  assert.deepEqual(cell({}), { text: "failed", style: "red" });
  assert.deepEqual(cell({ ending: "timed-out" }), { text: "timed-out", style: "red" });
  assert.deepEqual(cell({ ending: "replaced" }), { text: "replaced", style: "dim" });
  assert.deepEqual(cell({ ending: "cancelled", cleanupFailed: true }), { text: "cancelled", style: "red" });
  assert.equal(cell({ result: "success", ending: "succeeded" }).text, "completed");
});

test("a job's state counts open questions separately from failures", async () => {
  const job = { matched: 9, done: 4, failedCount: 5, needsChoiceCount: 3, leftOutCount: 0, finished: true };
  let states;
  await list.run({
    admin: { invocations: { bulkActions: async () => [job] } },
    out: { listResult: (jobs, columns) => (states = jobs.map(new Map(columns).get("STATE"))) },
  });
  assert.deepEqual(states, ["4 of 9 done, 2 failed, 3 with open questions"]);
});
