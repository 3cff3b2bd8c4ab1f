import assert from "node:assert/strict";
import { test } from "node:test";

import { HoldfastError } from "./errors.ts";
import { describeRestartAnswer, groupRestartQuestions, readRestartQuestions } from "./restart-questions.ts";

const notify = { invocationId: "inv_1", commandIndex: 2, name: "notify", kind: "after-failure" };

test("questions are grouped by name and kind, and the first one is the example", () => {
  const later = { ...notify, invocationId: "inv_2", count: 4 };
  const other = { ...notify, kind: "old-value" };
  assert.deepEqual(groupRestartQuestions([notify, other, later]), [
    { ...notify, count: 5 },
    { ...other, count: 1 },
  ]);
});

test("the number of groups is limited, and the existing groups still count", () => {
  const many = Array.from({ length: 150 }, (_, index) => ({ ...notify, name: `pay ${index}` }));
  const groups = groupRestartQuestions([...many, ...many]);
  assert.deepEqual([groups.length, groups[99].count], [100, 2]);
});

test("only a restart-unsafe error has questions", () => {
  const details = { questions: [notify] };
  assert.deepEqual(readRestartQuestions(new HoldfastError("restart-unsafe", details)), [notify]);
  for (const error of [
    new HoldfastError("restart-unsafe"),
    new HoldfastError("not-found", details),
    null,
    "x",
  ])
    assert.deepEqual(readRestartQuestions(error), []);
});

test("a question of an unknown kind still has meanings", () => {
  assert.equal(describeRestartAnswer("newer", "rerun"), "It runs again.");
});
