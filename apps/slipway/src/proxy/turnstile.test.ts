import assert from "node:assert/strict";
import { it } from "node:test";

import { PLACES, Turnstile } from "./turnstile.ts";

it("admits held requests in the order of their arrival, whatever order they wake up in", async () => {
  const turnstile = new Turnstile();
  const taken = await Promise.all(Array.from({ length: PLACES }, () => turnstile.enter("shop", 0)));
  const admitted: number[] = [];
  const waiting = [30, 10, 40, 20].map(async (arrived) => {
    const leave = await turnstile.enter("shop", arrived);
    admitted.push(arrived);
    leave();
  });
  for (const leave of taken) leave();
  await Promise.all(waiting);
  assert.deepEqual(admitted, [10, 20, 30, 40]);
});
