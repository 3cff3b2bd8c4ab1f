import assert from "node:assert/strict";
import { test } from "node:test";

import type { InvocationDetail, JournalEntryInfo } from "@holdfast/client";

import { journalRows } from "./journal-rows.ts";

const at = "2030-01-01T00:00:00.000Z";
const failure = { message: "no such column" };

test("the journal marks failed entries", () => {
  const entries = [
    { index: 0, type: "Input", at, attempt: 1 },
    { index: 1, type: "Run", name: "build", at, attempt: 1, completed: true, completedBy: 2 },
    { index: 2, type: "RunCompletion", at, attempt: 1 },
    { index: 3, type: "Run", name: "migrate", at, attempt: 1, completed: true, completedBy: 4 },
    { index: 4, type: "RunCompletion", at, attempt: 1, failure },
    { index: 5, type: "Output", at, attempt: 1, failure },
  ] as unknown as readonly JournalEntryInfo[];
  const rows = journalRows({ events: [] } as unknown as InvocationDetail, entries);
  assert.deepEqual(
    rows.map(({ what, name, hasFailed = false, fill }) => [name ?? what, hasFailed, fill]),
    [
      ["input", false, "done"],
      ["build", false, "done"],
      ["migrate", true, "stop"],
      ["result", true, "stop"],
    ],
  );
});

test("a command without a result ends when the invocation completes", () => {
  const entries = [
    { index: 1, type: "Sleep", at, attempt: 1, completed: false },
  ] as unknown as JournalEntryInfo[];
  const ends = [undefined, "2030-01-01T00:00:02.000Z"].map((completedAt) => {
    const [row] = journalRows({ events: [], completedAt } as unknown as InvocationDetail, entries);
    return [row?.to, row?.wasLeft];
  });
  assert.deepEqual(ends, [
    [undefined, undefined],
    [Date.parse(at) + 2_000, true],
  ]);
});

test("a step that no attempt has reached is not shown as running or failing", () => {
  const detail = { events: [], lastFailure: { relatedEntry: { entryIndex: 1 } } };
  const copied = { index: 1, type: "Run", at, attempt: 0, completed: false, executions: 0 };
  const [unstarted] = journalRows(detail, [copied]);
  assert.deepEqual([unstarted.isUnstarted, unstarted.fill, unstarted.to], [true, "rest", unstarted.from]);
  const [reached] = journalRows({ events: [] }, [{ ...copied, executionsUnknown: 1 }]);
  assert.deepEqual([reached.isUnstarted, reached.fill, reached.to], [undefined, "run", undefined]);
});

test("a step that has failed never has the color of success", () => {
  const fillOf = (step, detail = {}) =>
    journalRows({ events: [], ...detail }, [{ index: 1, type: "Run", at, attempt: 1, ...step }])[0].fill;
  const [open, failedHere] = [
    { completed: false, executions: 1 },
    { lastFailure: { relatedEntry: { entryIndex: 1 } } },
  ];
  assert.equal(fillOf(open), "run");
  assert.equal(fillOf(open, { lastFailure: { relatedEntry: { entryIndex: 0 } } }), "run");
  assert.equal(fillOf(open, failedHere), "retry");
  assert.equal(fillOf({ ...open, stepFailures: 1 }), "retry");
  assert.equal(fillOf({ ...open, executions: 6 }), "retry");
  assert.equal(fillOf({ ...open, executions: 6 }, { completedAt: at }), "stop");
  assert.equal(fillOf(open, { completedAt: at }), "rest");
  assert.equal(fillOf({ completed: true, executions: 7 }), "recovered");
  assert.equal(fillOf({ completed: true, executions: 1, executionsUnknown: 1 }), "recovered");
  assert.equal(fillOf({ completed: true, executions: 1 }), "done");
});
