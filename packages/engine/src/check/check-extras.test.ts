import assert from "node:assert/strict";
import { it } from "node:test";

import { setExtras } from "../rules/core/apply-context.ts";
import { service } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";
import { verifyTables } from "./check-tables.ts";

const CASES = [
  ["failed", { inFlightSlot: "s" }, "inFlightSlot, but has completed"],
  ["running", { isKeyReleased: true }, "isKeyReleased, but has not completed"],
  ["running", { isUnhandledFailure: true }, "isUnhandledFailure, but has not failed"],
  ["failed", { endedAs: undefined, attachedBy: "inv_a" }, "attachedBy, but has no recorded ending"],
  ["failed", { handledBy: "inv_a" }, "isUnreceivedFailure, but a caller has received its failure"],
  ["running", { partial: "copy" }, "partial, but is not a restart"],
  ["running", { inheritsKey: true }, "inheritsKey, but is not a restart from the failed step"],
  ["running", { isAwaitedDelay: true }, "isAwaitedDelay, but is not scheduled"],
  ["failed", { outcomes: [] }, "outcomes, but has no outcomesVersion"],
] as const;

for (const [state, fields, problem] of CASES)
  it(`reports an invocation that has the field ${problem}`, () => {
    const w = new World({ services: [service("shop", ["pay"])] });
    const id = w.invoke("shop/pay");
    if (state === "failed") w.attempt(id).return({ code: 402, message: "declined" });
    setExtras(w.tables.invocations.edit(id), fields);
    assert.deepEqual(
      verifyTables(w.tables).problems.filter(({ subject }) => subject === id),
      [{ subject: id, problem: `has the field ${problem}` }],
    );
  });
