import assert from "node:assert/strict";
import { test } from "node:test";

import { verifyTables } from "../../check/check-tables.ts";
import type { BucketRow } from "../../rows.ts";
import { describeEffect } from "../../testing/format-values.ts";
import { object, service, workflow } from "../../testing/manifest-builders.ts";
import { World, type InvokeOptions } from "../../testing/test-world.ts";

function world(limits: Readonly<Record<string, number>>): World {
  const services = [service("mail", ["send"]), object("cart", ["add"]), workflow("flow", [])];
  const w = new World({ services });
  limit(w, limits);
  return w;
}

/** Sets concurrency limits. `Infinity` removes the rule. */
function limit(w: World, limits: Readonly<Record<string, number>>): void {
  const changes = Object.entries(limits).map(([pattern, concurrency]) => ({
    pattern,
    rule: Number.isFinite(concurrency) ? { concurrency, description: "", disabled: false } : undefined,
    expectedVersion: -1,
  }));
  w.must({ kind: "change-limit-rules", changes });
}

function send(w: World, as: string, limitKey?: string, options: InvokeOptions = {}): string {
  return w.invoke("mail/send", {
    scope: "s",
    ...(limitKey === undefined ? {} : { limitKey }),
    as,
    ...options,
  });
}

function withStatus(w: World, status: string): string[] {
  return [...w.tables.invocations.all()].filter(([, row]) => row.status === status).map(([id]) => id);
}

/** Completes the running invocations one at a time, oldest first, and returns the order in which they started. */
function orderOf(w: World): string[] {
  const begun: string[] = [];
  for (let running = withStatus(w, "running"); running.length > 0; running = withStatus(w, "running")) {
    for (const id of running) if (!begun.includes(id)) begun.push(id);
    w.attempt(running[0] ?? "").return("");
  }
  return begun;
}

test("a scope runs no more invocations than its rule allows, and the next starts in the record that completes one", () => {
  const w = world({ s: 2 });
  const ids = ["1", "2", "3", "4"].map((id) => send(w, id));
  assert.deepEqual(withStatus(w, "running"), ["1", "2"]);
  assert.deepEqual(withStatus(w, "ready"), ["3", "4"]);
  assert.equal(w.tables.invocations.get("mail")?.status, undefined);
  const free = w.invoke("mail/send");
  assert.equal(w.tables.invocations.get(free)?.status, "running", "whoever has no scope is not limited");
  const { effects } = w.apply({ kind: "kill", id: "1" });
  assert.deepEqual(effects.map(describeEffect), [
    'abort-attempt 1#1 "killed"',
    "start-attempt 3#1 on dp1: 1 entries",
    'completed 1 failure 409 "killed"',
  ]);
  for (const id of ids.slice(1)) w.attempt(id).return("");
  assert.deepEqual(withStatus(w, "ready"), []);
});

test("an invocation frees its slot when it suspends, pauses or backs off for long, and regains it before new calls", () => {
  const w = world({ s: 1 });
  for (const id of ["1", "2", "3"]) send(w, id);
  const sleep = w.attempt("1").sleep(1_000);
  w.attempt("1").suspend([sleep]);
  assert.deepEqual(withStatus(w, "running"), ["2"]);
  w.advance(1_000);
  assert.deepEqual(withStatus(w, "ready"), ["1", "3"]);
  w.attempt("2").error("no", { nextRetryDelayMs: 5_000 });
  assert.deepEqual(withStatus(w, "running"), ["1"]);
  w.apply({ kind: "pause", id: "1" });
  assert.deepEqual(withStatus(w, "running"), ["3"]);
  w.advance(10_000);
  assert.deepEqual(withStatus(w, "ready"), ["2"]);
  w.apply({ kind: "resume", id: "1", deployment: undefined });
  assert.deepEqual(withStatus(w, "ready"), ["1", "2"]);
});

test("an invocation that is retried within two seconds keeps its slot", () => {
  const w = world({ s: 1 });
  for (const id of ["1", "2"]) send(w, id);
  w.attempt("1").error("no", { nextRetryDelayMs: 2_000 });
  assert.deepEqual([withStatus(w, "backing-off"), withStatus(w, "ready")], [["1"], ["2"]]);
  w.checkpoint();
  w.restart();
  w.advance(2_000);
  assert.deepEqual(withStatus(w, "running"), ["1"]);
  w.attempt("1").error("no", { nextRetryDelayMs: 2_000 });
  w.must({ kind: "cancel", id: "1" });
  assert.deepEqual(withStatus(w, "running"), ["1"], "a cancel does not wait for its turn");
  w.attempt("1").error("no", { nextRetryDelayMs: 2_000 });
  w.must({ kind: "kill", id: "1" });
  assert.deepEqual(withStatus(w, "running"), ["2"]);
});

test("each part of a limit key has its own slots, and an invocation needs one in each", () => {
  const w = world({ s: 5, "s/*": 3, "s/*/*": 2 });
  for (const id of ["ax1", "ax2", "ax3"]) send(w, id, "a/x");
  for (const id of ["ay1", "ay2"]) send(w, id, "a/y");
  for (const id of ["b1", "b2", "b3"]) send(w, id, "b");
  assert.deepEqual(withStatus(w, "running"), ["ax1", "ax2", "ay1", "b1", "b2"]);
  w.attempt("ax1").return("");
  assert.deepEqual(withStatus(w, "running"), ["ax2", "ax3", "ay1", "b1", "b2"]);
});

test("limit keys are served round-robin, and one without a free slot does not delay the others", () => {
  const w = world({ s: 1 });
  for (const id of ["a1", "a2", "a3", "a4"]) send(w, id, "a");
  for (const id of ["b1", "b2"]) send(w, id, "b");
  send(w, "n1");
  assert.deepEqual(orderOf(w), ["a1", "a2", "b1", "n1", "a3", "b2", "a4"]);

  const other = world({ s: 2, "s/a": 1 });
  for (const id of ["a1", "a2", "a3"]) send(other, id, "a");
  for (const id of ["b1", "b2"]) send(other, id, "b");
  assert.deepEqual(withStatus(other, "running"), ["a1", "b1"]);
});

test("when several rules match, only the one that names the leftmost part applies", () => {
  const w = world({ "*": 1, s: 3, "s/a/*": 1, "s/*/b": 2 });
  for (const id of ["1", "2"]) send(w, id, "a/b");
  assert.deepEqual(withStatus(w, "running"), ["1"]);
  for (const id of ["3", "4", "5"]) send(w, id, "c/b");
  assert.deepEqual(withStatus(w, "running"), ["1", "3", "4"]);
});

test("a changed rule counts running invocations, and starts others while slots are free", () => {
  const w = world({});
  for (const id of ["1", "2", "3"]) send(w, id);
  limit(w, { s: 1 });
  assert.deepEqual(withStatus(w, "running"), ["1", "2", "3"], "nobody is stopped");
  for (const id of ["4", "5", "6"]) send(w, id);
  for (const id of ["1", "2"]) w.attempt(id).return("");
  assert.deepEqual(withStatus(w, "running"), ["3"]);
  limit(w, { s: 2 });
  assert.deepEqual(withStatus(w, "running"), ["3", "4"]);
  limit(w, { s: Number.POSITIVE_INFINITY });
  assert.deepEqual(withStatus(w, "running"), ["3", "4", "5", "6"]);
});

test("a rule change with an expected version does nothing if the version differs", () => {
  const w = world({ s: 1 });
  const rule = { concurrency: 2, description: "", disabled: false };
  const change = (pattern: string, expectedVersion: number) => ({ pattern, rule, expectedVersion });
  const { version } = w.tables.limitRules.get("s") ?? { version: 0 };
  const refused = w.apply({
    kind: "change-limit-rules",
    changes: [change("t", 0), change("s", version + 1)],
  });
  assert.equal(refused.outcome.ok, false);
  assert.equal(w.tables.limitRules.get("t"), undefined);
  w.must({ kind: "change-limit-rules", changes: [change("t", 0), change("s", version)] });
  const first = w.tables.limitRules.get("s");
  w.must({ kind: "change-limit-rules", changes: [change("s", -1)] });
  assert.equal(w.tables.limitRules.get("s")?.version, first?.version, "it says what it said");
  w.must({ kind: "change-limit-rules", changes: [{ pattern: "s", rule: undefined, expectedVersion: -1 }] });
  w.must({ kind: "change-limit-rules", changes: [change("s", 0)] });
  assert.notEqual(w.tables.limitRules.get("s")?.version, first?.version, "a version is never had twice");
});

test("an invocation that waits for a slot can be cancelled, killed and, once it has started, paused", () => {
  const w = world({ s: 1 });
  for (const id of ["1", "2", "3", "4"]) send(w, id);
  for (const kind of ["pause", "resume"] as const) {
    const { outcome } = w.apply({ kind, id: "2", deployment: undefined });
    assert.equal(outcome.ok ? "accepted" : outcome.code, "invocation-not-started", kind);
  }
  w.must({ kind: "cancel", id: "2" });
  w.must({ kind: "kill", id: "3" });
  const sleep = w.attempt("1").sleep(100);
  w.attempt("1").suspend([sleep]);
  w.advance(100);
  assert.deepEqual(withStatus(w, "ready"), ["1"]);
  w.must({ kind: "cancel", id: "1" });
  assert.deepEqual(withStatus(w, "ready"), ["1"], "it has to clean up, and waits for its turn to do so");
  w.must({ kind: "pause", id: "1" });
  w.attempt("4").return("");
  assert.deepEqual(withStatus(w, "running"), []);
});

test("an object's lock is held while its holder waits for a slot", () => {
  const w = world({ s: 1 });
  send(w, "first");
  const add = (as: string): string => w.invoke("cart/ada/add", { scope: "s", as });
  add("second");
  add("third");
  assert.deepEqual([withStatus(w, "ready"), withStatus(w, "queued")], [["second"], ["third"]]);
  assert.deepEqual(orderOf(w), ["first", "second", "third"]);
});

test("objects, workflows and idempotency keys with the same key are separate in each scope", () => {
  const w = world({});
  const runs = [{}, { scope: "s" }, { scope: "t" }].map((flow) => w.invoke("flow/k/run", flow));
  assert.equal(new Set(runs).size, 3);
  const carts = [{}, { scope: "s" }].map((flow) => w.invoke("cart/ada/add", flow));
  assert.deepEqual(withStatus(w, "running"), [...runs, ...carts]);
  w.attempt(carts[1] ?? "").set("total", "1");
  assert.equal(w.tables.objects.get("cart\u0000ada")?.state.size, 0);
  const sends = [{}, { scope: "s" }].map((flow) => w.invoke("mail/send", { idempotencyKey: "k", ...flow }));
  assert.notEqual(sends[0], sends[1]);
});

test("a handler's call may name a scope, and an invalid one fails the attempt", () => {
  const w = world({ t: 1 });
  const caller = w.invoke("mail/send");
  const attempt = w.attempt(caller);
  const callees = [1, 2].map(() => attempt.call("mail/send", { scope: "t", limitKey: "a" }).id);
  assert.deepEqual(
    callees.map((id) => w.tables.invocations.get(id)?.status),
    ["running", "ready"],
  );
  for (const flow of [
    { scope: "a b" },
    { scope: "" },
    { limitKey: "a" },
    { scope: "t", limitKey: "a/b/c" },
  ]) {
    const id = w.invoke("mail/send");
    w.attempt(id).call("mail/send", flow);
    assert.equal(w.tables.invocations.get(id)?.lastFailure?.code, "scope-invalid");
  }
});

test("the table check finds a leaked slot, even when no invocation is running", () => {
  const w = world({ s: 1 });
  send(w, "1");
  const buckets = ["lanes", "lanes/s"].map(
    (bucket) => [bucket, { ...w.tables.buckets.get(bucket) }] as const,
  );
  w.attempt("1").return("");
  assert.deepEqual(verifyTables(w.tables).problems, []);
  for (const [bucket, row] of buckets) w.tables.buckets.insert(bucket, row as BucketRow);
  assert.notDeepEqual(verifyTables(w.tables).problems, []);
});

test("a change that frees many slots visits each full bucket once, not once for each start", (t) => {
  const w = world({ "*": 1 });
  const many = Array.from({ length: 100 }, (_, i) => `${i}`);
  for (const scope of many)
    for (const as of ["runs", "waits"]) send(w, `${scope} ${as}`, undefined, { scope });
  for (const id of many) send(w, id);
  const { mock } = t.mock.method(w.tables.buckets, "get");
  limit(w, { s: 100 });
  mock.restore();
  assert.equal(withStatus(w, "running").length, 200);
  assert.ok(mock.callCount() < 5_000, `${mock.callCount()} looks at buckets`);
});

test("a change starts every invocation that fits, however many buckets have to be read from the store", () => {
  const w = new World({ services: [service("mail", ["send"])], monitored: false });
  limit(w, { "*": 1 });
  for (let i = 0; i < 5_100; i++)
    for (const as of ["runs", "waits"]) send(w, `${i} ${as}`, undefined, { scope: `${i}` });
  const ids = ["1", "2", "3"].map((id) => send(w, id));
  w.checkpoint();
  limit(w, { s: 3 });
  assert.deepEqual(
    ids.map((id) => w.tables.invocations.get(id)?.status),
    ["running", "running", "running"],
  );
});
