import assert from "node:assert/strict";
import { it } from "node:test";

import { SlipwayError } from "../../api/client.ts";
import { ActionTracker } from "./action-tracker.ts";

it("two hundred clicks send one request, which is shown immediately", async () => {
  const actions = new ActionTracker();
  const result = Promise.withResolvers<void>();
  let requests = 0;
  const press = (): Promise<boolean> =>
    actions.perform("shop", "Rolling back", () => {
      requests += 1;
      return result.promise;
    });
  const presses = Array.from({ length: 200 }, press);
  assert.equal(actions.get("shop")?.label, "Rolling back");
  result.resolve();
  assert.equal((await Promise.all(presses)).filter(Boolean).length, 1);
  assert.equal(requests, 1);
  assert.equal(actions.get("shop"), undefined);
});

it("a failed action keeps its error, and can be retried", async () => {
  const actions = new ActionTracker();
  const reason = new Error("it is live already");
  assert.equal(await actions.perform("shop", "Stopping it", () => Promise.reject(reason)), false);
  assert.equal(actions.get("shop")?.problem, reason);
  assert.equal(await actions.perform("shop", "Stopping it", () => Promise.resolve()), true);
  assert.equal(actions.get("shop"), undefined);
});

it("an action that a failover interrupts has an unknown outcome", async () => {
  const actions = new ActionTracker();
  const error = new SlipwayError({ status: 503, code: "leader_unavailable", detail: "There is no leader." });
  await actions.perform("shop", "Rolling back", () => Promise.reject(error));
  assert.equal(actions.get("shop")?.outcome, "unknown");
});
