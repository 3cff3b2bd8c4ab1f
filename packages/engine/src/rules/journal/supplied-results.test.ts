import assert from "node:assert/strict";
import { test } from "node:test";

import { encodeOmittedResult, ErrorBehavior, omittedResultIds } from "@holdfast/protocol";

import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

const OMITTED = new TextDecoder().decode(encodeOmittedResult({ shape: "object", reason: "a function" }));

/** Pauses an invocation whose first step has a result, and whose second step has an omitted one. */
function prepare(settings = {}) {
  const w = new World({ services: [service("shop", ["pay"])], settings });
  const id = w.invoke("shop/pay");
  const attempt = w.attempt(id);
  attempt.propose(attempt.run("charge"), "1");
  attempt.propose(attempt.run("update"), OMITTED);
  attempt.error("read", { behavior: ErrorBehavior.Pause });
  assert.deepEqual(omittedResultIds(w.tables.journal(w.tables.invocations.get(id))), [2]);
  const result = { kind: "value", value: new Uint8Array() } as const;
  return (completionId: number): boolean =>
    w.apply({ kind: "complete-step", id, completionId, result, staysPaused: true }).outcome.ok;
}

test("only an omitted result can be supplied, and only once", () => {
  assert.deepEqual([1, 2, 2].map(prepare()), [false, true, false]);
});

test("no result is supplied in format 10", () => {
  assert.equal(prepare({ edition: 9 })(2), false);
});
