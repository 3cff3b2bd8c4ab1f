import assert from "node:assert/strict";
import { it } from "node:test";

import { Deeds } from "./deeds.ts";

it("two hundred clicks send one request, which is shown immediately", async () => {
  const deeds = new Deeds();
  const answer = Promise.withResolvers<void>();
  let requests = 0;
  const press = (): Promise<boolean> =>
    deeds.perform("shop", "Rolling back", () => {
      requests += 1;
      return answer.promise;
    });
  const presses = Array.from({ length: 200 }, press);
  assert.equal(deeds.get("shop")?.words, "Rolling back");
  answer.resolve();
  assert.equal((await Promise.all(presses)).filter(Boolean).length, 1);
  assert.equal(requests, 1);
  assert.equal(deeds.get("shop"), undefined);
});

it("a failed action keeps its error, and can be retried", async () => {
  const deeds = new Deeds();
  const reason = new Error("it is live already");
  assert.equal(await deeds.perform("shop", "Stopping it", () => Promise.reject(reason)), false);
  assert.equal(deeds.get("shop")?.problem, reason);
  assert.equal(await deeds.perform("shop", "Stopping it", () => Promise.resolve()), true);
  assert.equal(deeds.get("shop"), undefined);
});
