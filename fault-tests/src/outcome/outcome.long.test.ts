// See docs/internals/testing.md#the-outcome-test.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { unusedMembers } from "../../../packages/cli/src/testing/unused-members.ts";
import { APPLICATIONS, CHANGES } from "./applications/index.ts";
import { changeOf, runSeed } from "./run-seed.ts";

const SEEDS = byDepth({ sample: 100, full: 2_000 });
const SEEDS_PER_CHANGE_MAX = 40;
const SEEDS_PER_CHANGE = byDepth({ sample: 6, full: SEEDS_PER_CHANGE_MAX });
/** Some seed must reject each of these changes, and some seed must deploy each of the others. */
const UNSAFE_CHANGES = new Set(["add-required", "remove-required", "rename", "rename-service"]);

/** Without these features, the only trouble is that providers are unavailable for a while. */
const OTHER_TROUBLE = [
  "varied-outages",
  "lost-responses",
  "rejected",
  "crashes",
  "release",
  "cancellation",
  "undeliverable",
  "closed-account",
  "send-receipt",
];
/** Without these features, handlers pause during an outage, as the runbook recommends. */
const FAILURE_OPTIONS = ["limited-retries", "limited-undo-retries", "deadline", "expiry", "kill"];
/** After a failure, these features leave a doubt: a message, later work, error handling, or an unknown step after an undone one. */
const DOUBTS = [
  "debits",
  "award-points",
  "deployments",
  "notification",
  "failure-handler",
  "fallback",
  "limited-undo-retries",
  "set-status",
  "publish",
];

/** The options that no application uses, by reason. */
const EXEMPTIONS = {
  "They only describe a handler, or control warnings.": [
    "ExecutionOptions.documentation",
    "ExecutionOptions.metadata",
    "ExecutionOptions.warnings",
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
  "It only selects how numbers are decoded.": ["ExecutionOptions.exactIntegers"],
  "All steps have this option by default, or through their service.": ["RunOptions.undoIfUnknown"],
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

/** Asserts that the books are right, and returns the results of the releases, such as "field/rename: rejected". */
async function runSeeds(last: number, without: readonly string[] = [], first = 1): Promise<string[]> {
  const failures: string[] = [];
  const releases: string[] = [];
  const flags = without.length > 0 ? ` --without ${without.join()}` : "";
  for (let seed = first; seed <= last; seed++) {
    const { findings, release } = await runSeed({ seed, without });
    const { kind, name } = changeOf(seed);
    if (release !== undefined) releases.push(`${kind}/${name}: ${release}`);
    for (const { subject, problem } of findings)
      failures.push(`${subject}: ${problem} (npm run test:outcome -- --seed ${seed} --trace${flags})`);
  }
  assert.deepEqual(failures, []);
  return releases;
}

test(`the books are right in ${SEEDS} seeds`, async () => {
  await runSeeds(SEEDS);
});

for (const [name, without] of Object.entries({ "paused work": FAILURE_OPTIONS, failures: DOUBTS }))
  test(`after a plain outage, a repair finishes ${name} without a question`, async () => {
    for (let seed = 1; seed <= SEEDS / 5; seed++) {
      const { findings, questions } = await runSeed({ seed, without: [...OTHER_TROUBLE, ...without] });
      assert.deepEqual({ seed, findings, questions }, { seed, findings: [], questions: [] });
    }
  });

test("releases of each kind are rejected, deployed and rolled back, and the books are right", async () => {
  const releases = await runSeeds(SEEDS_PER_CHANGE * CHANGES.length, Object.keys(APPLICATIONS));
  // The check rejects the removal of a handler in most seeds, because calls are in flight. Such a change needs further seeds.
  for (
    let seed = SEEDS_PER_CHANGE * CHANGES.length + 1;
    seed <= SEEDS_PER_CHANGE_MAX * CHANGES.length;
    seed++
  )
    if (missingReleases([changeOf(seed)], releases).length > 0)
      releases.push(...(await runSeeds(seed, Object.keys(APPLICATIONS), seed)));
  assert.deepEqual(missingReleases(CHANGES, releases), []);
});

function missingReleases(changes, releases: readonly string[]): string[] {
  const expected = changes.flatMap(({ kind, name }) => [
    // Changed steps always get a new address, where the check accepts them.
    ...(kind === "step" ? [] : [`^${kind}/.*: rejected`, `^${kind}/.*: rolling update and rollback`]),
    `^${kind}/.*: new address and rollback`,
    `^${kind}/${name}: ${kind !== "step" && UNSAFE_CHANGES.has(name) ? "rejected" : "(?!rejected)"}`,
  ]);
  return [...new Set<string>(expected)].filter(
    (pattern) => !releases.some((release) => new RegExp(pattern).test(release)),
  );
}
