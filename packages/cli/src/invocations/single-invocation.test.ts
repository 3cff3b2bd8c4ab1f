import assert from "node:assert/strict";
import { test } from "node:test";

import { resolveInvocationArgument } from "./single-invocation.ts";

/** Resolves `deploy/shop` among the given invocations, which are listed newest first. */
function resolveAmong(...calls) {
  const handlers = [
    { name: "run", kind: "run" },
    { name: "status", kind: "shared" },
  ];
  const admin = {
    services: { get: async () => ({ name: "deploy", kind: "workflow", handlers }) },
    invocations: {
      get: async (id) => calls.find((call) => call.id === id),
      async *each({ handler }) {
        yield* calls.filter((call) => call.handler === (handler ?? call.handler));
      },
    },
  };
  return resolveInvocationArgument("deploy/shop", { client: { admin }, out: {} });
}

test("a run is found after its handler was renamed", async () => {
  const removed = { id: "inv_1poll", handler: "Status" };
  assert.equal(
    await resolveAmong(removed, { id: "inv_1run", handler: "Run", isWorkflowRun: true }),
    "inv_1run",
  );
});

test("a restart is used even if it is listed after its original", async () => {
  const original = { id: "inv_1old", handler: "run", restartedAs: "inv_1new" };
  assert.equal(await resolveAmong(original, { id: "inv_1new", handler: "run" }), "inv_1new");
});
