// See docs/internals/testing.md#restores.

import assert from "node:assert/strict";
import { test } from "node:test";

import { byDepth } from "@holdfast/testkit";

import type { AnswerPolicy } from "./commit-questions.ts";
import { runRestoreSeed } from "./run-seed.ts";

const SEEDS = byDepth({ sample: 50, full: 1_000 });

/** Fails unless the books of some seed have the problem. */
async function findProblem(
  pattern: RegExp,
  without: readonly string[],
  policy?: AnswerPolicy,
): Promise<void> {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { findings } = await runRestoreSeed({ seed, without }, policy);
    if (findings.some(({ problem }) => pattern.test(problem))) return;
  }
  assert.fail(`No seed has the problem ${pattern}`);
}

test(`the books are right in ${SEEDS} seeds with restores, which need both kinds of answer`, async () => {
  const failures: string[] = [];
  const given = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { findings, answers } = await runRestoreSeed({ seed });
    for (const answer of answers) given.add(answer);
    for (const { subject, problem } of findings)
      failures.push(`${subject}: ${problem} (npm run test:outcome -- --restores --seed ${seed} --trace)`);
  }
  assert.deepEqual(failures, []);
  given.delete("resume");
  assert.ok(given.delete("new"), "No transaction was new work");
  assert.ok(given.size > 0, "No transaction reused a lost commit after a question");
});

test("a seed with restores always produces the same trace", async () => {
  for (let seed = 1; seed <= SEEDS / 10; seed++) {
    const traces: string[][] = [[], []];
    for (const lines of traces) await runRestoreSeed({ seed, trace: (line) => void lines.push(line) });
    assert.deepEqual(traces[0], traces[1]);
  }
});

test("without a restore window, work is booked twice, and outbox rows are lost", async () => {
  await findProblem(/"debit" was booked too often/, ["restore-window"]);
  await findProblem(/"reward" is missing/, ["restore-window"]);
});

test("an operator who declares all work new collects an invoice twice", async () => {
  await findProblem(/"collect" was booked too often/, ["purchases", "refunds"], () => "new");
});

test("an operator who reuses the first lost commit misses an invoice", async () => {
  await findProblem(/"collect" is missing/, ["purchases", "refunds"], ({ lost }) => lost[0]?.id ?? "new");
});
