import assert from "node:assert/strict";
import { test } from "node:test";

import { wasTerminated } from "./endings.ts";

const failed = (failure) => wasTerminated({ result: { kind: "failure", failure }, cancelledInAttempt: 0 });

test("a displaced call is recognized by its error code, whatever its message", () => {
  for (const code of ["superseded", "dropped"])
    assert.equal(failed({ code: 409, message: "any", metadata: [["holdfast.code", code]] }), true);
  assert.equal(failed({ code: 409, message: "any", metadata: [["holdfast.code", "deadlock"]] }), false);
});

test("a user's error with the code of a displaced call is a failure", () => {
  const metadata = [
    ["holdfast.name", "TerminalError"],
    ["holdfast.code", "dropped"],
  ];
  assert.equal(failed({ code: 409, message: "The table was dropped", metadata }), false);
});

test("a failure without metadata is recognized by the protocol's messages", () => {
  for (const message of ["cancelled", "Canceled", "killed", "Superseded by inv_1", "Dropped: inv_1"])
    assert.equal(failed({ code: 409, message }), true, message);
  assert.equal(failed({ code: 500, message: "killed" }), false);
});
