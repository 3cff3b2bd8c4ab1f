import assert from "node:assert/strict";
import { it } from "node:test";

import { InvocationIdGenerator } from "./invocation-ids.ts";

it("ids of plain calls that start together sort next to each other and are still unique", () => {
  let time = Date.parse("2026-12-20T08:00:00Z");
  const ids = new InvocationIdGenerator(() => time);
  const made = Array.from({ length: 2_000 }, () => {
    time += 10;
    return ids.forInvocation({ service: "a", handler: "b", key: "", isRun: false });
  });
  assert.equal(new Set(made).size, made.length);
  // The ids span twenty seconds. With random ids, nearly all of these prefixes would differ.
  const beginnings = new Set(made.map((id) => id.slice("inv_1".length, "inv_1".length + 3)));
  assert.ok(beginnings.size <= 2, `${beginnings.size} beginnings`);
});

it("a call that another server forwards twice gets the same id", () => {
  const ids = new InvocationIdGenerator(Date.now);
  const address = { service: "Counter", handler: "add", key: "k", isRun: false, request: "a1b2" };
  assert.equal(ids.forInvocation(address), ids.forInvocation(address));
  assert.notEqual(ids.forInvocation(address), ids.forInvocation({ ...address, request: "other" }));
});
