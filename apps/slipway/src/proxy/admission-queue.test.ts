import assert from "node:assert/strict";
import { it } from "node:test";

import { ADMISSION_SLOTS, AdmissionQueue } from "./admission-queue.ts";

it("admits held requests in the order of their arrival, whatever order they wake up in", async () => {
  const admission = new AdmissionQueue();
  const taken = await Promise.all(Array.from({ length: ADMISSION_SLOTS }, () => admission.enter("shop", 0)));
  const admitted: number[] = [];
  const waiting = [30, 10, 40, 20].map(async (arrived) => {
    const leave = await admission.enter("shop", arrived);
    admitted.push(arrived);
    leave();
  });
  for (const leave of taken) leave();
  await Promise.all(waiting);
  assert.deepEqual(admitted, [10, 20, 30, 40]);
});
