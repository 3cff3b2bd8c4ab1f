import assert from "node:assert/strict";
import { test } from "node:test";

import { INVOCATION_EVENTS_MAX } from "../../settings.ts";
import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import {
  DEPLOYMENT_BUSY_CODE,
  DEPLOYMENT_UNAVAILABLE,
  SESSION_CLOSED,
} from "../deployments/circuit-breaker.ts";
import { replayCheckStartMessage } from "./attempt-start.ts";
import { withLostAttempts } from "./interrupted-attempts.ts";
import { ATTEMPT_WITHDRAWN, neverReachedHandler } from "./undelivered-attempts.ts";

function factsOf(w: World, id: string): unknown {
  const row = w.tables.invocations.get(id);
  assert.ok(row);
  const start = { ...replayCheckStartMessage(w.tables, row, [], 0), attempt: row.attempt };
  const { failedEntries, lostEntries } = withLostAttempts(start, row);
  return [failedEntries, lostEntries];
}

test("an attempt learns where earlier attempts failed and where they were lost", () => {
  const w = new World({ services: [service("mail", ["send"])] });
  const id = w.invoke("mail/send");
  w.attempt(id).suspend([w.attempt(id).sleep(10)]);
  w.advance(10);
  assert.deepEqual(factsOf(w, id), [undefined, 0]);
  w.attempt(id).error("broken", { nextRetryDelayMs: 0 });
  assert.deepEqual(factsOf(w, id), [3, 0]);
  w.attempt(id).run("smtp");
  w.must({ kind: "pause", id });
  w.must({ kind: "resume", id, deployment: undefined });
  w.restart();
  assert.deepEqual(factsOf(w, id), [4, 4]);
});

test("a lost attempt still counts after its event has been evicted", () => {
  const w = new World({ services: [service("mail", ["send"])] });
  const id = w.invoke("mail/send");
  w.must({ kind: "pause", id });
  w.must({ kind: "resume", id, deployment: undefined });
  for (let count = 0; count < INVOCATION_EVENTS_MAX; count++)
    w.attempt(id).error(`error ${count}`, { nextRetryDelayMs: 0 });
  assert.deepEqual(factsOf(w, id), [1, 1]);
});

test("an attempt that did not reach the handler interrupts no step, and hides no earlier interruption", () => {
  const w = new World({ services: [service("mail", ["send"])] });
  const id = w.invoke("mail/send");
  const factsAfter = (code: string): unknown => {
    w.lose(id, { code });
    while (w.tables.invocations.get(id)?.status !== "running") w.advance(1_000);
    return factsOf(w, id);
  };
  w.attempt(id).suspend([w.attempt(id).sleep(10)]);
  w.advance(10);
  assert.deepEqual(factsAfter(DEPLOYMENT_UNAVAILABLE), [undefined, 0]);
  assert.deepEqual(factsAfter(DEPLOYMENT_BUSY_CODE), [undefined, 0]);
  assert.deepEqual(factsAfter(SESSION_CLOSED), [3, 3]);
  assert.deepEqual(factsAfter(DEPLOYMENT_UNAVAILABLE), [3, 3]);
});

test("a withdrawn attempt interrupts no step, and leaves a new invocation unstarted", () => {
  const w = new World({ services: [service("mail", ["send"])] });
  const id = w.invoke("mail/send");
  const withdraw = () => {
    const { attempt } = w.tables.invocations.get(id);
    const loss = { code: ATTEMPT_WITHDRAWN, message: "", counted: false, pause: false, retryDelayMs: 0 };
    w.must({ kind: "attempt-lost", id, attempt, ...loss });
  };
  withdraw();
  assert.deepEqual(factsOf(w, id), [undefined, 0]);
  assert.ok(neverReachedHandler({ ...w.tables.invocations.get(id), attempt: 1 }));
  w.attempt(id).suspend([w.attempt(id).sleep(10)]);
  w.advance(10);
  withdraw();
  assert.deepEqual(factsOf(w, id), [undefined, 0]);
});
