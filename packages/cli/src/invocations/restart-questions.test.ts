import assert from "node:assert/strict";
import { test } from "node:test";

import { restartTableOf } from "@holdfast/protocol";

import { answerCommandLines } from "./restart-questions.ts";

const question = (name, more = {}) => ({
  invocationId: "inv_1",
  commandIndex: 2,
  name,
  kind: "after-failure",
  reason: `step \`${name}\` followed the failure`,
  answers: ["keep", "rerun"],
  count: 1,
  ...more,
});

function commandsFor(questions, options = {}, args = ["inv_1"]) {
  const command = { name: "invocations restart", args, options };
  return answerCommandLines(restartTableOf({ questions }), command)
    .filter((line) => line.startsWith("  holdfast"))
    .map((line) => line.slice("  holdfast invocations restart ".length));
}

test("a question has a command for each answer", () => {
  const options = { from: "failed", yes: true, repeat: false, keep: [], patch: undefined };
  const command = { name: "invocations restart", args: ["inv_1"], options };
  assert.deepEqual(answerCommandLines(restartTableOf({ questions: [question("notify")] }), command), [
    "",
    "Add one option for each question to the command.",
    "With the first option:",
    "  holdfast invocations restart inv_1 --from failed --yes --keep notify",
    "With the second option:",
    "  holdfast invocations restart inv_1 --from failed --yes --rerun notify",
  ]);
});

test("step names are quoted for the shell and for the option parser", () => {
  for (const [name, option] of [
    ["pay $HOME's `bill`", "--keep 'pay $HOME'\\''s `bill`'"],
    ["-x", "--keep=-x"],
    ["17", `--keep '"17"'`],
    ["", `--keep '""'`],
    ['"a"', String.raw`--keep '"\"a\""'`],
    ["a\nb", String.raw`--keep '"a\nb"'`],
  ])
    assert.equal(commandsFor([question(name)])[0], `inv_1 ${option}`);
});

test("the alternative to keeping changed state is to reread it, once for all names", () => {
  const state = { kind: "state-changed", answers: ["keep", "reread-state"] };
  assert.deepEqual(commandsFor([question("a", state), question("b", state)]), [
    "inv_1 --keep a --keep b",
    "inv_1 --reread-state",
  ]);
});

test("a command never gives two answers for one name", () => {
  const forced = question("a", { kind: "cannot-keep", answers: ["rerun"] });
  assert.deepEqual(commandsFor([question("a"), forced], { keep: ["a", "b"] }), ["inv_1 --keep b --rerun a"]);
});

test("a command hides the password of an address, and protects an argument that starts with a hyphen", () => {
  const [command] = commandsFor([question("a")], { "admin-url": "http://ada:secret@localhost:1" }, ["-shop"]);
  assert.doesNotMatch(command, /secret/);
  assert.match(command, / --keep a -- -shop$/);
});

test("a long list names the option that answers the rest", () => {
  const many = Array.from({ length: 30 }, (_, index) => question(`pay ${index}`));
  const text = answerCommandLines(restartTableOf({ questions: many }), {
    name: "invocations restart",
    args: [],
    options: {},
  }).join("\n");
  assert.doesNotMatch(text, /pay 10/);
  assert.match(text, /--others keep or --others rerun/);
});

test("a command selects a row with an ambiguous name by its selector, or else by its number", () => {
  const questions = [question("send", { isOpen: true })];
  const rows = ["a/b:send:done", "a/b:send:done", "a/b:send:done:after-failure"].map((selector, at) => ({
    name: "send",
    selector,
    commandIndex: at + 1,
    questions,
  }));
  const lines = answerCommandLines({ rows }, { name: "invocations restart", args: [], options: {} });
  assert.match(lines.join("\n"), /restart --keep 1 --keep 2 --keep a\/b:send:done:after-failure$/m);
});
