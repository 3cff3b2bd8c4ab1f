import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { ANY, expectedOutcome, isExpected, withoutStepNotes } from "./expected-outcome.ts";
import type { Node, Program } from "./program.ts";

const value: Node = { kind: "run", plan: "value", times: 0, ms: 0 };
const refused: Node = { kind: "run", plan: "terminal", times: 0, ms: 0 };
const thrown: Node = { kind: "throw", error: "terminal", times: 1 };
const chance: Node = { kind: "read", what: "random" };

function program(...body: Node[]): Program {
  return { target: { service: "plain" }, body };
}

function call(callee: Program, changes: { readonly cancel?: boolean } = {}): Node {
  return { kind: "call", program: callee, headers: false, askId: false, cancel: false, ...changes };
}

function branches(join: "all" | "race" | "any" | "all-settled", ...bodies: Node[][]): Node {
  return { kind: "branches", join, branches: bodies };
}

describe("the expected outcome of a program", () => {
  it("lists the results of its nodes, identified by their positions", () => {
    assert.deepEqual(expectedOutcome(program(value, { kind: "loop", times: 2, body: [value] })), {
      value: ["0", [["1.r0.0"], ["1.r1.0"]]],
    });
  });

  it("uses wildcards for results that depend on randomness or timing", () => {
    assert.deepEqual(expectedOutcome(program(chance, value)), { value: [ANY, "1"] });
    assert.deepEqual(expectedOutcome(program(branches("race", [value], [value]))), { value: [ANY] });
    assert.deepEqual(expectedOutcome(program(branches("race", [value], [thrown]))), {
      value: [ANY],
      failure: ANY,
    });
  });

  it("is the first failure, including a callee's", () => {
    assert.deepEqual(expectedOutcome(program(value, thrown, refused)), { failure: "thrown at 1" });
    assert.deepEqual(expectedOutcome(program(value, call(program(value, refused)))), {
      failure: "refused at 1",
    });
  });

  it("allows any result for a cancelled call", () => {
    const cancelled = call(program(value), { cancel: true });
    assert.deepEqual(expectedOutcome(program(value, cancelled)), { value: ["0", ANY], failure: ANY });
  });

  it("follows the semantics of try, catch and finally", () => {
    const block: Node = { kind: "try", body: [value, thrown], rescue: [value], always: [value] };
    assert.deepEqual(expectedOutcome(program(block)), {
      value: [[["caught thrown at 0.try.1", ["0.catch.0"]], ["0.always.0"]]],
    });
    const replaced: Node = { kind: "try", body: [thrown], always: [refused] };
    assert.equal("value" in (expectedOutcome(program(replaced)) ?? {}), false);
  });

  it("joins branches as the native combinators do", () => {
    assert.deepEqual(expectedOutcome(program(branches("all", [value], [thrown]))), {
      failure: "thrown at 0.1.0",
    });
    assert.deepEqual(expectedOutcome(program(branches("any", [refused], [thrown]))), {
      failure: "refused at 0.0.0; thrown at 0.1.0",
    });
    assert.deepEqual(expectedOutcome(program(branches("all-settled", [value], [refused]))), {
      value: [
        [
          ["ok", ["0.0.0"]],
          ["failed", "refused at 0.1.0"],
        ],
      ],
    });
  });

  it("matches actual values by pattern and actual failures by message", () => {
    assert.ok(isExpected({ value: ["0", ANY] }, { value: ["0", { any: "thing" }] }));
    assert.ok(!isExpected({ value: ["0", ANY] }, { value: ["1", 2] }));
    assert.ok(!isExpected({ value: ["0"] }, { value: ["0", "1"] }));
    assert.ok(!isExpected({ value: ["0"] }, { failure: "0" }));
    assert.ok(isExpected({ value: ["0"], failure: ANY }, { failure: "Cancelled" }));
    assert.ok(!isExpected({ failure: "this" }, { failure: "that" }));
  });
});

describe("a note about a skipped undo", () => {
  const note = ' (step "step 0" may have taken effect and was not undone)';
  const undoable = program({ kind: "run", plan: "exhausted", times: 1, ms: 0, undo: "slow" });

  it("is accepted for a failing step with an undo function, also in a callee", () => {
    assert.deepEqual(withoutStepNotes(undoable, { failure: `failed${note}` }), { failure: "failed" });
    assert.deepEqual(withoutStepNotes(program(call(undoable)), { value: [[`caught${note}`]] }), {
      value: [["caught"]],
    });
  });

  it("is not accepted for any other step", () => {
    const outcome = { failure: `failed${note}` };
    const succeeds: Node = { kind: "run", plan: "value", times: 0, ms: 0, undo: "slow" };
    for (const other of [program(refused), program(succeeds), program(value, ...undoable.body)])
      assert.deepEqual(withoutStepNotes(other, outcome), outcome);
  });
});

it("a note about an abandoned step is accepted only for a step of a handler that cancels itself", () => {
  const step: Node = { kind: "run", plan: "value", times: 0, ms: 0 };
  const cancelled = program(step, { kind: "cancel-self" });
  const outcome = { failure: 'Cancelled (abandoned steps: "step 0")' };
  assert.deepEqual(withoutStepNotes(cancelled, outcome), { failure: "Cancelled" });
  for (const other of [
    program(step),
    program({ kind: "cancel-self" }, step),
    program(step, call(program({ kind: "cancel-self" }))),
  ])
    assert.deepEqual(withoutStepNotes(other, outcome), outcome);
});
