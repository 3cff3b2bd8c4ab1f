import assert from "node:assert/strict";
import { it } from "node:test";

import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { isUnreceivedFailure } from "./unhandled-failures.ts";

function fail(settings = {}) {
  const w = new World({ services: [service("shop", ["pay"])], settings });
  const id = w.invoke("shop/pay");
  w.attempt(id).return({ code: 402, message: "declined" });
  return { w, id, row: () => w.tables.invocations.get(id) };
}

it("a failure is unreceived until its receipt, which leaves it unhandled", () => {
  const { w, id, row } = fail();
  assert.ok(isUnreceivedFailure(row()));
  for (const each of [id, id, "inv_removed"]) w.must({ kind: "failure-receipt", id: each });
  assert.deepEqual([isUnreceivedFailure(row()), row().extras.isUnhandledFailure], [false, true]);
});

it("a failure of the ninth edition is never unreceived, so an upgrade sends no alert for it", () => {
  const { row } = fail({ edition: 9 });
  assert.deepEqual([isUnreceivedFailure(row()), row().extras.isUnhandledFailure], [false, true]);
});
