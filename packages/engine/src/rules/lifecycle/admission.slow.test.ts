/** Checks that no accepted call is lost or starved under a steady stream of calls, for every pair of call options and rules. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { encodeMessage, MessageType, type Queueing, type RuleLimits } from "@holdfast/protocol";
import * as fc from "fast-check";

import { CONSECUTIVE_RESUMES_MAX } from "../../settings.ts";
import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { estimateQueueWait } from "../limits/queue-wait-estimate.ts";

const TICK_MS = 1_000;
const STREAM_TICKS = 28;
const PAUSE_TICKS = 4;
const ONE_PER_TICK = { concurrency: undefined, rate: { limit: 1, periodMs: TICK_MS, burst: 1 } };

type Setup = Queueing & {
  readonly delayMs?: number;
  readonly hasKey?: boolean;
  readonly handlerRule?: RuleLimits;
  readonly scopeRule?: RuleLimits;
  readonly isPaused?: boolean;
};

const FEATURES: Readonly<Record<string, Setup>> = {
  "short delay": { delayMs: 3_500 },
  "long delay": { delayMs: 9_000 },
  debounce: { debounceMs: 3_000 },
  debounceMax: { debounceMs: 3_000, debounceMaxMs: 6_000 },
  drop: { singleton: "drop" },
  replace: { singleton: "replace" },
  "expireAfter 0": { expireAfterMs: 0 },
  expireAfter: { expireAfterMs: 1_500 },
  "high priority": { priority: 10 },
  "low priority": { priority: -10 },
  "idempotency key": { hasKey: true },
  "handler rate": { handlerRule: ONE_PER_TICK },
  "scope rate": { scopeRule: ONE_PER_TICK },
  concurrency: { handlerRule: { concurrency: 1 } },
  pause: { isPaused: true },
};

function worldOf(edition?: number): World {
  const settings = edition === undefined ? {} : { edition };
  return new World({ settings, monitored: false, services: [service("mail", ["send", "list"])] });
}

function setRule(w: World, pattern: string, limits: RuleLimits | undefined): void {
  const rule = limits && { ...limits, description: "", disabled: false };
  w.must({ kind: "change-limit-rules", changes: [{ pattern, rule, expectedVersion: -1 }] });
}

function send(w: World, id: string, setup: Setup = {}, { handler = "send", scope = "s" } = {}): string {
  const { delayMs = 0, hasKey, handlerRule: _h, scopeRule: _s, isPaused: _p, ...queueing } = setup;
  w.must({
    kind: "invoke",
    id,
    target: { service: "mail", handler, key: "", kind: "plain", scope },
    input: encodeMessage({ type: MessageType.Input, headers: [], value: new Uint8Array(0) }),
    inputHash: 0,
    idempotencyKey: hasKey ? id : undefined,
    startAt: delayMs === 0 ? 0 : w.now + delayMs,
    source: { kind: "ingress", id: "" },
    extras: { queueing },
  });
  return id;
}

const rowOf = (w: World, id: string) => w.tables.invocations.get(id) ?? assert.fail(id);

function outcomeOf(w: World, id: string): string {
  const { status, result } = rowOf(w, id);
  if (result?.kind !== "failure") return status;
  return result.failure.metadata?.[0]?.[1] ?? result.failure.message;
}

/** Fails the running attempts of these invocations. The backoff is long enough to release their slots. */
function failRunning(w: World, ids: readonly string[]): void {
  const failure = { code: "down", message: "down", counted: false, pause: false, retryDelayMs: 2_500 };
  for (const id of ids.filter((each) => rowOf(w, each).status === "running"))
    w.must({ kind: "attempt-lost", id, attempt: rowOf(w, id).attempt, ...failure });
}

/** Starts calls that fail on every attempt, so that their retries fill the queues of rules that are set later. */
function startFailing(w: World, count: number, handler = "send"): string[] {
  const ids = Array.from({ length: count }, (_, n) => send(w, `failing ${n}`, {}, { handler }));
  failRunning(w, ids);
  return ids;
}

type Load = { readonly gapTicks: number; readonly workMs: number; readonly failingCount: number };

/** Sends a stream of calls, then lets them finish. Returns their ids, and the time at which the stream ended. */
function play(w: World, setup: Setup, { gapTicks, workMs, failingCount }: Load) {
  const failing = startFailing(w, failingCount);
  setRule(w, "handler:mail/*", setup.handlerRule);
  setRule(w, "s", setup.scopeRule);
  const ids: string[] = [];
  const streamEnd = w.now + STREAM_TICKS * TICK_MS;
  const isOpen = (id: string): boolean => rowOf(w, id).status !== "completed";
  for (let tick = 0; tick < STREAM_TICKS || (tick < 20 * STREAM_TICKS && ids.some(isOpen)); tick++) {
    if (setup.isPaused && (tick === 0 || tick === PAUSE_TICKS))
      setRule(w, "handler:mail/send", tick === 0 ? { concurrency: 0 } : undefined);
    if (tick < STREAM_TICKS && tick % gapTicks === 0) ids.push(send(w, `call ${tick}`, setup));
    // A client retries its latest request.
    if (setup.hasKey && tick % gapTicks === 1 && isOpen(ids.at(-1) ?? "")) send(w, ids.at(-1) ?? "", setup);
    w.advance(TICK_MS);
    if (tick < STREAM_TICKS) failRunning(w, failing);
    if (tick === STREAM_TICKS) for (const id of failing) w.must({ kind: "kill", id });
    for (const id of ids) {
      const { status, startedAt, cancelledInAttempt } = rowOf(w, id);
      if (status !== "running" || w.now < startedAt + workMs) continue;
      w.attempt(id).return(cancelledInAttempt > 0 ? { code: 409, message: "cancelled" } : "done");
    }
  }
  return { ids, streamEnd };
}

function checkStream(setup: Setup, load: Load): void {
  const w = worldOf();
  const { ids, streamEnd } = play(w, setup, load);
  const { singleton, debounceMs, debounceMaxMs, expireAfterMs, delayMs = 0 } = setup;
  const rows = ids.map((id) => rowOf(w, id));
  const outcomes = ids.map((id) => outcomeOf(w, id));
  for (const [index, row] of rows.entries()) {
    const hasSuccessor = index < rows.length - 1;
    const isAllowed: Record<string, boolean> = {
      completed: true,
      superseded: hasSuccessor && (debounceMs !== undefined || singleton === "replace"),
      dropped: singleton === "drop",
      "queue-expired": expireAfterMs !== undefined,
      cancelled:
        singleton === "replace" && (row.attempt === 0 ? hasSuccessor : outcomes.includes("completed", index)),
    };
    assert.ok(isAllowed[outcomes[index] ?? ""], `${row.id} is lost: ${outcomes.join()}`);
    assert.ok(
      row.attempt === 0 || row.startedAt >= row.createdAt + delayMs,
      `${row.id} started before its delay`,
    );
  }
  if (singleton === "replace" && delayMs > 0 && debounceMs === undefined) {
    assert.deepEqual(
      new Set(outcomes.slice(0, -1)),
      new Set(["superseded"]),
      "only the last delayed call may run",
    );
    return;
  }
  const mayWaitForQuiet = debounceMs !== undefined && debounceMaxMs === undefined;
  if (mayWaitForQuiet || outcomes.includes("queue-expired")) return;
  assert.ok(
    rows.some(({ attempt, startedAt }) => attempt > 0 && startedAt < streamEnd),
    "nothing started during the stream",
  );
}

const loads = fc.record({
  gapTicks: fc.integer({ min: 1, max: 2 }),
  workMs: fc.integer({ min: 0, max: 4_000 }),
  failingCount: fc.constantFrom(0, 5),
});

const features = Object.entries(FEATURES);
for (const [index, [name, feature]] of features.entries()) {
  test(`no call is lost or starved with ${name} and any other option`, async () => {
    for (const [, other] of features.slice(index)) {
      const pair = fc.constant({ ...feature, ...other });
      const examples: Array<[Setup, Load]> = [
        [
          { ...feature, ...other },
          { gapTicks: 1, workMs: 3_000, failingCount: 5 },
        ],
      ];
      await fc.assert(fc.property(pair, loads, checkStream), { numRuns: 2, examples });
    }
  });
}

test("no call is lost or starved with three or four options", async () => {
  const setups = fc
    .shuffledSubarray(Object.values(FEATURES), { minLength: 3, maxLength: 4 })
    .map((chosen): Setup => Object.assign({}, ...chosen));
  await fc.assert(fc.property(setups, loads, checkStream), { numRuns: 30 });
});

test("a delayed call supersedes only until debounceMax, except in the fifth edition", () => {
  const outcomesIn = (edition: number): string[] => {
    const w = worldOf(edition);
    const ids = ["a", "b", "c"].map((id) => {
      w.advance(5_000);
      return send(w, id, { delayMs: 6_000, debounceMs: 8_000, debounceMaxMs: 10_000 });
    });
    w.advance(1_000);
    return ids.map((id) => outcomeOf(w, id));
  };
  assert.deepEqual(outcomesIn(6), ["superseded", "running", "scheduled"]);
  assert.deepEqual(outcomesIn(5), ["superseded", "superseded", "scheduled"]);
});

test("a fifth-edition log is replayed with the failure messages that its handlers saw", () => {
  const messagesIn = (edition: number): string[] => {
    const w = worldOf(edition);
    setRule(w, "s", { concurrency: 0 });
    for (const id of ["first", "second"]) send(w, id, { singleton: "drop", expireAfterMs: 1_000 });
    w.advance(2_000);
    return ["first", "second"].map((id) => rowOf(w, id).result.failure.message);
  };
  assert.deepEqual(messagesIn(5), [
    "Expired: it could not begin within 1s",
    "Dropped: first of its group has not ended",
  ]);
  assert.deepEqual(messagesIn(6), [
    "Expired: the call could not start within 1s",
    "Dropped: invocation first in the same group is still in flight",
  ]);
});

test("a replacement can expire only if the call that it replaces could, except in the fifth edition", () => {
  const replacementIn = (edition: number, isPaused: boolean): string => {
    const w = worldOf(edition);
    if (isPaused) setRule(w, "s", { concurrency: 0 });
    for (const id of ["old", "new"]) send(w, id, { singleton: "replace", expireAfterMs: 1_000 });
    w.advance(2_000);
    return outcomeOf(w, "new");
  };
  assert.equal(replacementIn(6, false), "ready");
  assert.equal(replacementIn(6, true), "queue-expired");
  assert.equal(replacementIn(5, false), "queue-expired");
});

for (const [where, handler, pattern] of [
  ["its handler", "send", "handler:mail/send"],
  ["its scope", "send", "s"],
  ["its scope, from a handler with a rule", "list", "s"],
] as const) {
  test(`new calls get their share when retries fill the queue of ${where}`, () => {
    const startedIn = (edition: number): string[] => {
      const w = worldOf(edition);
      const failing = startFailing(w, 20, handler);
      setRule(w, "handler:mail/list", { concurrency: 100 });
      setRule(w, pattern, ONE_PER_TICK);
      w.advance(3_000);
      const ids = [send(w, "first"), send(w, "second"), send(w, "urgent", { priority: 10 })];
      for (let tick = 0; tick < 2 * (CONSECUTIVE_RESUMES_MAX + 1); tick++) {
        w.advance(TICK_MS);
        failRunning(w, failing);
      }
      return ids.filter((id) => rowOf(w, id).attempt > 0);
    };
    assert.deepEqual(startedIn(6), ["first", "urgent"]);
    assert.deepEqual(startedIn(5), []);
  });
}

test("the reported queue positions match the order in which retries and new calls start", () => {
  const w = worldOf();
  const failing = startFailing(w, 12);
  setRule(w, "s", ONE_PER_TICK);
  w.advance(4_000);
  const waiting = [...failing, ...["a", "b", "c", "d"].map((id) => send(w, id))].filter(
    (id) => rowOf(w, id).status === "ready",
  );
  const places = waiting.map((id) => estimateQueueWait(w.tables, rowOf(w, id), w.now)?.place);
  w.advance(60_000);
  const started = waiting.toSorted((a, b) => rowOf(w, a).modifiedAt - rowOf(w, b).modifiedAt);
  assert.deepEqual(
    places,
    waiting.map((id) => started.indexOf(id) + 1),
  );
});

test("replacing queued calls does not use up their scope's round-robin turn, except in the fifth edition", () => {
  const statusIn = (edition: number): string => {
    const w = worldOf(edition);
    setRule(w, "s", ONE_PER_TICK);
    for (let n = 0; n < 10; n++) w.invoke("mail/send", { scope: "s", limitKey: "busy" });
    send(w, "waiting");
    for (let tick = 0; tick < 5; tick++) {
      for (const id of ["old", "new"]) send(w, `${id} ${tick}`, { singleton: "replace" });
      w.advance(TICK_MS);
    }
    return outcomeOf(w, "waiting");
  };
  assert.deepEqual([statusIn(6), statusIn(5)], ["running", "ready"]);
});
