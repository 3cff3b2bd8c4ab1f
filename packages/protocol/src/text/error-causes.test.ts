import assert from "node:assert/strict";
import { test } from "node:test";

import { describeError } from "./error-causes.ts";

const caused = (message, cause) => new Error(message, { cause });

test("the causes of an error are listed outermost first, each once", () => {
  const both = new AggregateError([new Error("refused at ::1"), new Error("refused at 127.0.0.1")], "");
  const expired = Object.assign(new Error("certificate has expired"), {
    code: "CERT_HAS_EXPIRED",
    token: "secret",
  });
  for (const [error, reason] of [
    [new Error("plain"), "plain"],
    [both, "refused at ::1; refused at 127.0.0.1"],
    [
      caused("no order", caused("fetch failed", both)),
      "no order (cause: fetch failed; refused at ::1; refused at 127.0.0.1)",
    ],
    [caused("fetch failed", expired), "fetch failed (cause: certificate has expired [CERT_HAS_EXPIRED])"],
    [caused("no order: too late", new Error("too late")), "no order: too late"],
    [caused("no order", { left: 0 }), 'no order (cause: non-Error object: {"left":0})'],
    [caused("no order", new Response(null, { status: 503 })), "no order (cause: status 503)"],
    [new AggregateError(["busy", "busy", 7], "none"), "none (cause: busy; 7)"],
  ])
    assert.equal(describeError(error), reason);
});

test("endless, large or unreadable causes produce a short message", () => {
  const circle = new Error("round");
  circle.cause = caused("and round", circle);
  assert.equal(describeError(circle), "round (cause: and round)");
  const endless = (n) =>
    Object.defineProperty(new Error(`${n}`.repeat(1e5)), "cause", { get: () => endless(n + 1) });
  assert.ok(describeError(caused("long", endless(1))).length < 3_000);
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  assert.equal(describeError(new AggregateError([proxy, { big: 1n }, "late"], "odd")), "odd (cause: late)");
});
