import assert from "node:assert/strict";
import { test } from "node:test";

import { ErrorBehavior, INCOMPATIBLE_ERROR_CODE, MessageType } from "@holdfast/protocol";
import { handler, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { lacksCompatibleCode } from "../../admin/operations/versions/unserved-invocations.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { LEGACY_INCOMPATIBLE_MESSAGE, delayRetryIfIncompatible } from "./incompatible-code.ts";

const tables = {
  invocations: new Map([["inv", { deployment: "dp", createdAt: 0 }]]),
  deployments: new Map([["dp", { url: "http://handlers.example" }]]),
};

function isDelayed(code, message) {
  const error = { type: MessageType.Error, code, message, stacktrace: "", behavior: ErrorBehavior.Pause };
  return (
    delayRetryIfIncompatible(tables, () => true, "inv", { message: error }).message.nextRetryDelayMs !==
    undefined
  );
}

test("an attempt waits for compatible code because of its error code, or the message of a released SDK", () => {
  assert.equal(isDelayed(INCOMPATIBLE_ERROR_CODE, "any"), true);
  assert.equal(isDelayed(500, 'Error: this endpoint serves no handler "a/b" any more.'), true);
  assert.equal(isDelayed(500, "any"), false);
});

test("a stored failure counts as incompatible code because of its error code", () => {
  const failedWith = (code) =>
    lacksCompatibleCode({ status: "backing-off", events: [], lastFailure: { code, message: "any" } });
  assert.deepEqual([failedWith("incompatible-code"), failedWith("handler-error")], [true, false]);
});

test("a schema that rejects a stored input fails the attempt with the code and with the phrase that released servers match", async (t) => {
  const shop = (input) => service("shop", { buy: handler({ input }, async () => {}) });
  const before = shop(z.object({ item: z.string() }));
  const first = await createTestEngine({ services: [before], log: () => {} });
  const { invocationId } = await first.send(before.buy, { item: "lamp" }, { delay: "1h" });
  const engine = await first.restart([shop(z.object({ sku: z.string() }))]);
  t.after(() => engine.close());
  await engine.advance("1h");
  await until(() => engine.describe(invocationId).lastFailure !== undefined);
  const { errorCode, message } = engine.describe(invocationId).lastFailure;
  assert.equal(errorCode, "incompatible-code");
  assert.match(message, LEGACY_INCOMPATIBLE_MESSAGE);
});
