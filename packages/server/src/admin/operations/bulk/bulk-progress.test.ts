import assert from "node:assert/strict";
import { test } from "node:test";

import { FakeEngine } from "../../../runtime/engine/testing/fake-engine.ts";
import { bulkCursorDocument, readBulkCursor } from "./bulk-job.ts";
import { tallyBulkResults } from "./bulk-progress.ts";

function newJob() {
  const progress = { id: "bulk_1", done: 0, failedCount: 0, failed: [], leftOutCount: 0, leftOut: [] };
  return { progress, refusedTops: [], hasNewLines: false };
}

const note = (job, ...results) =>
  tallyBulkResults(job, new Map(results.map((result, index) => [`inv_${index}`, result])), new Map());

function asking(name: string) {
  const questions = [{ name, kind: "after-failure", reason: name, answers: ["keep", "rerun"] }];
  return { error: { code: "restart-unsafe", message: "choose", questions } };
}

test("questions are counted beyond the listed failures, and only a new group stores the job again", () => {
  const job = newJob();
  note(job, ...Array.from({ length: 150 }, () => asking("notify")));
  job.hasNewLines = false;
  note(job, asking("notify"), asking("x".repeat(5_000)));
  assert.deepEqual([job.progress.questions.map(({ count }) => count), job.hasNewLines], [[151], false]);
  note(job, asking("refund"));
  assert.deepEqual([job.progress.questions.length, job.hasNewLines], [2, true]);
});

test("waiting restarts and skipped callees are counted, and stored with the job's position", async () => {
  const job = newJob();
  note(
    job,
    { newInvocationId: "inv_a", skippedCallees: 2 },
    { newInvocationId: "inv_b", skippedCallees: 1, isWaitingForLock: true },
  );
  const engine = await FakeEngine.open();
  await engine.propose({ kind: "keep-documents" }, [bulkCursorDocument(job.progress, 2)]);
  const { done, waitingForLock, skippedCallees } = readBulkCursor(engine.tables, "bulk_1");
  assert.deepEqual([done, waitingForLock, skippedCallees], [2, 1, 3]);
});
