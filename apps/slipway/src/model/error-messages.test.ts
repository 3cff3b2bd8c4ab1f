import assert from "node:assert/strict";
import { it } from "node:test";

import { errorSummary } from "./error-messages.ts";

it("appends the causes that the message does not mention", () => {
  const reset = Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
  assert.equal(
    errorSummary(new Error("fetch failed", { cause: reset })),
    "fetch failed (cause: socket hang up [ECONNRESET])",
  );
  assert.equal(
    errorSummary(new Error("failed: timeout", { cause: new Error("timeout") })),
    "failed: timeout",
  );
  assert.equal(errorSummary(new AggregateError([new Error("IPv6"), new Error("IPv4")])), "IPv6; IPv4");
  assert.equal(errorSummary("plain"), "plain");
});

it("stops at a cycle, and omits causes that are not errors or strings", () => {
  const cyclic = new Error("again");
  cyclic.cause = cyclic;
  assert.equal(errorSummary(cyclic), "again");
  assert.equal(errorSummary(new Error("denied", { cause: { authorization: "secret" } })), "denied");
});
