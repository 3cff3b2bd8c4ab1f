import assert from "node:assert/strict";
import { test } from "node:test";

import type { JournalEntryInfo } from "./admin/invocations.ts";
import { compareInvocationSteps, comparedStepDiffText } from "./invocation-comparison.ts";

type Step = {
  readonly name: string;
  readonly result?: unknown;
  readonly failure?: string;
  readonly ms?: number;
};

function runOf(...steps: readonly Step[]): { readonly journal: readonly JournalEntryInfo[] } {
  const journal: JournalEntryInfo[] = [];
  for (const { name, result = null, failure, ms = 1 } of steps) {
    const index = journal.length;
    const rest = { attempt: 1, at: new Date(0).toISOString() };
    const completed = { completed: true, completedBy: index + 1, completedAt: new Date(ms).toISOString() };
    journal.push({ index, kind: "command", type: "Run", name, ...rest, ...completed });
    const outcome =
      failure === undefined
        ? { value: { bytes: 1, json: result } }
        : { failure: { code: 500, message: failure } };
    journal.push({ index: index + 1, kind: "notification", type: "RunCompletion", ...rest, ...outcome });
  }
  return { journal };
}

function differences(one: ReturnType<typeof runOf>, other: ReturnType<typeof runOf>): string[] {
  return compareInvocationSteps(one, other).map((step) => `${step.name}: ${comparedStepDiffText(step)}`);
}

test("steps are aligned by name and order, and their differences are reported", () => {
  const first = runOf({ name: "build", result: 1 }, { name: "migrate", failure: "no" });
  const second = runOf(
    { name: "build", result: 2, ms: 900 },
    { name: "check" },
    { name: "migrate" },
    { name: "switch" },
  );
  assert.deepEqual(differences(first, second), [
    "build: different result, slower in the second run",
    "check: only in the second run",
    "migrate: failed in the first run",
    "switch: only in the second run",
  ]);
  assert.deepEqual(differences(second, first)[0], "build: different result, faster in the second run");
});

test("as many steps as possible are aligned, even in long runs", () => {
  const numbered = (from: number, to: number): Step[] =>
    Array.from({ length: to - from }, (_, index) => ({ name: `step ${from + index}` }));
  const steps = compareInvocationSteps(
    runOf({ name: "x" }, ...numbered(0, 900)),
    runOf(...numbered(5, 900), { name: "y" }),
  );
  assert.equal(steps.filter(({ differences: found }) => found.length === 0).length, 895);
  const long = compareInvocationSteps(
    runOf({ name: "x" }, ...numbered(0, 3_000)),
    runOf(...numbered(0, 3_000)),
  );
  assert.ok(long.length >= 3_001);
});

test("the time before a restart does not count toward a step that it executes again", () => {
  const restart = { ...runOf({ name: "ship", ms: 60_001 }), createdAt: new Date(60_000).toISOString() };
  assert.equal(compareInvocationSteps(runOf({ name: "ship" }), restart)[0].sides[1].tookMs, 1);
});
