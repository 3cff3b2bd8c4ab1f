// See docs/internals/testing.md#the-outcome-test.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { unusedMembers } from "../../../packages/cli/src/testing/unused-members.ts";
import { runSeed } from "./run-seed.ts";

const SEEDS = byDepth({ sample: 100, full: 2_000 });

/** The options that no application uses, by reason. */
const EXEMPTIONS = {
  "They only describe a handler, or control warnings.": [
    "ExecutionOptions.documentation",
    "ExecutionOptions.metadata",
    "ExecutionOptions.warnings",
  ],
  "They matter when a release changes a handler, and both releases have the same handlers.": [
    "ExecutionOptions.versioning",
    "ExecutionOptions.renamedFrom",
    "HandlerSpec.input",
    "HandlerSpec.output",
    "RunOptions.output",
  ],
  "A seed ends within an hour, so nothing expires.": [
    "ExecutionOptions.journalRetention",
    "ExecutionOptions.idempotencyRetention",
    "ExecutionOptions.workflowRetention",
  ],
  "They apply to HTTP requests before an invocation exists.": [
    "HandlerSpec.verify",
    "HandlerSpec.idempotencyHeader",
    "HandlerSpec.responseType",
  ],
  "The services set this option for all steps, as the guides recommend.": ["RunOptions.undoIfUnknown"],
  "Headers are only passed on to the callee.": [
    "CallOptions.headers",
    "UndoableCallOptions.headers",
    "SendOptions.headers",
  ],
};

test("each handler, call and step option is used, or exempted with a reason", () => {
  const unused = unusedMembers(join(import.meta.dirname, "applications/index.ts"), {
    "context.ts": /(Run|Undo|Retry|Call|Send)Options$/,
    "definition/execution-options.ts": /Options$/,
    "definition/event.ts": /^BatchOptions$/,
    "definition/handler.ts": /^HandlerSpec$/,
  });
  // HandlerSpec inherits the execution options.
  const names = unused.filter(
    (name) =>
      !name.startsWith("HandlerSpec.") || !unused.includes(name.replace("HandlerSpec", "ExecutionOptions")),
  );
  assert.deepEqual(names.toSorted(), Object.values(EXEMPTIONS).flat().toSorted());
});

test("a seed always produces the same trace", async () => {
  for (let seed = 1; seed <= SEEDS / 20; seed++) {
    const traces: string[][] = [[], []];
    for (const lines of traces) await runSeed({ seed, trace: (line) => void lines.push(line) });
    assert.deepEqual(traces[0], traces[1]);
  }
});

test(`the books are right in ${SEEDS} seeds`, async () => {
  const failures: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed++)
    for (const { subject, problem } of await runSeed({ seed }))
      failures.push(`${subject}: ${problem} (npm run test:outcome -- --seed ${seed} --trace)`);
  assert.deepEqual(failures, []);
});
