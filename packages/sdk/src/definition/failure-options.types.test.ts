/** Type tests of `onFailure`. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object, service, workflow, type FailedInvocation } from "../index.ts";

const alerts = service("alerts", {
  typed: async (_ctx, failed: FailedInvocation<{ id: number }>) => failed.input.id,
  bare: async () => {},
  other: async (_ctx, order: { id: number }) => order.id,
});
const apps = object(
  "apps",
  { onFailure: "failed" },
  {
    failed: handler({ ingressPrivate: true }, async (_ctx, { failure }: FailedInvocation) => failure.code),
  },
);

service("a", { onFailure: alerts.typed, timeout: "1h" }, { go: async () => {} });
handler({ onFailure: alerts.bare }, async () => {});
workflow("b", { onFailure: apps.failed }, (ctx) => ctx.call(alerts.other, { id: 1 }, { timeout: "1m" }));
// @ts-expect-error -- the handler does not take a FailedInvocation
service("c", { onFailure: alerts.other }, { go: async () => {} });

test("a failure handler remains a handler that others can call", () => {
  assert.deepEqual(
    [apps.failed.service, apps.failed.handler, apps.failed.kind],
    ["apps", "failed", "exclusive"],
  );
});
