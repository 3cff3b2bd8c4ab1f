import assert from "node:assert/strict";
import { test } from "node:test";

import { ReceiveBudget } from "../base/http/receive-budget.ts";
import {
  AdmissionControl,
  ADMISSION_BURST_MS,
  ADMISSION_HARD_LIMIT_FACTOR,
  ADMISSIONS_PER_TICK,
} from "./admission-control.ts";
import { assertProblem, IngressHarness } from "./testing/ingress-harness.ts";

const LIMIT = 500;

function manualAdmission() {
  let now = 0;
  let arrived = 0;
  const scheduled: Array<() => void> = [];
  const budget = new ReceiveBudget(1_000, "budget");
  const admission = new AdmissionControl(
    { elapsed: () => now, soon: (run) => void scheduled.push(run) },
    budget,
    LIMIT,
  );
  const started: number[] = [];
  const rejected: string[] = [];
  const arrive = (count: number, bytes = 0): void => {
    for (let i = 0; i < count; i++) {
      const number = arrived++;
      admission.admit({
        bytes,
        start: () => started.push(number),
        reject: ({ code }) => rejected.push(code),
      });
    }
  };
  const tick = (ms: number): void => {
    now += ms;
    for (const run of scheduled.splice(0)) run();
  };
  const queued = (): number => arrived - started.length - rejected.length;
  return { admission, budget, started, rejected, arrive, tick, queued };
}

test("a burst is served in full and in order, over several ticks", () => {
  const { started, arrive, tick } = manualAdmission();
  arrive(8 * LIMIT);
  assert.equal(started.length, ADMISSIONS_PER_TICK);
  for (let ms = 0; ms < ADMISSION_BURST_MS; ms += 50) tick(50);
  assert.deepEqual(
    started,
    Array.from({ length: 8 * LIMIT }, (_, index) => index),
  );
});

test("closed-loop load within the limit is never rejected, however slow the server is", () => {
  const { rejected, arrive, tick, queued } = manualAdmission();
  for (let round = 0; round < 100; round++) {
    arrive(LIMIT - queued());
    tick(ADMISSION_BURST_MS);
  }
  assert.deepEqual(rejected, []);
});

test("sustained overload is shed without reducing the starts, and a later burst is served again", () => {
  const { started, rejected, arrive, tick, queued } = manualAdmission();
  for (let round = 0; round < 200; round++) {
    arrive(4 * LIMIT - queued());
    tick(100);
  }
  assert.equal(started.length, 201 * ADMISSIONS_PER_TICK);
  assert.deepEqual(new Set(rejected), new Set(["overloaded"]));
  while (queued() > 0) tick(100);
  const { length } = rejected;
  arrive(4 * LIMIT);
  while (queued() > 0) tick(100);
  assert.equal(rejected.length, length);
});

test("queued bodies count against the receive budget until they leave the queue", () => {
  const { admission, budget, rejected, arrive } = manualAdmission();
  arrive(ADMISSIONS_PER_TICK + 2, 600);
  admission.close();
  assert.deepEqual(rejected, ["overloaded", "shutting-down"]);
  assert.equal(budget.bytes, 0);
});

test("with a full queue, a call gets 429 with Retry-After, and the health check succeeds", async (t) => {
  const { admission, arrive } = manualAdmission();
  const harness = await IngressHarness.start(() => ({ admission }));
  t.after(() => harness.close());
  arrive(ADMISSIONS_PER_TICK + ADMISSION_HARD_LIMIT_FACTOR * LIMIT);
  const response = await harness.request("/Greeter/echo");
  assertProblem(response, 429, "overloaded");
  assert.equal(response.headers.get("retry-after"), "1");
  assert.equal((await harness.get("/restate/health")).status, 200);
});
