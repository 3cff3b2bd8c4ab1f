import assert from "node:assert/strict";
import { test } from "node:test";

import type { ApplyOutcome } from "../../effect.ts";
import { describeOutcome } from "../../testing/format-values.ts";
import { bytesOf, object, workflow, RESTATE } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

function world(): World {
  return new World({ services: [workflow("deploy", ["approve"]), object("cart", ["add"])] });
}

function settle(w: World, name: string, value: string, key = "app"): ApplyOutcome {
  const result = { kind: "value", value: bytesOf(value) } as const;
  return w.apply({ kind: "complete-promise", service: "deploy", key, name, result }).outcome;
}

test("a resolved promise wakes its waiters", () => {
  const w = world();
  const run = w.attempt(w.invoke("deploy/app/run"));
  run.suspend([run.promise("approval")]);
  const approver = w.attempt(w.invoke("deploy/app/approve"));
  approver.resolve("approval", "yes");
  assert.match(w.journal(approver.id).at(-1), /CompletePromiseCompletion completionId=1 result=void/);
  assert.match(
    w.journal(run.id).at(-1),
    /GetPromiseCompletion completionId=1 result="yes" \(promise approval\)/,
  );
  assert.equal(w.attempt(run.id).number, 2);
});

test("a promise can be resolved before any handler waits for it", () => {
  const w = world();
  const approver = w.attempt(w.invoke("deploy/app/approve"));
  approver.resolve("approval", "yes");
  const run = w.attempt(w.invoke("deploy/app/run"));
  run.promise("approval");
  assert.match(w.journal(run.id).at(-1), /GetPromiseCompletion completionId=1 result="yes"/);
});

test("the first outcome of a promise wins, and a second completion reports that it is already settled", () => {
  const w = world();
  w.invoke("deploy/app/run");
  const approver = w.attempt(w.invoke("deploy/app/approve"));
  approver.resolve("approval", { code: 400, message: "rejected" });
  approver.resolve("approval", "yes");
  assert.match(w.journal(approver.id).at(-1), /failure 409 .*holdfast\.code=promise-already-completed/);
  approver.peek("approval");
  assert.match(w.journal(approver.id).at(-1), /PeekPromiseCompletion .*failure 400 "rejected"/);
  assert.match(
    describeOutcome(settle(w, "approval", "no")),
    /existed=true unchanged=true result=failure 400 "rejected"/,
  );
});

test("peeking never waits", () => {
  const w = world();
  const run = w.attempt(w.invoke("deploy/app/run"));
  run.peek("approval");
  assert.match(w.journal(run.id).at(-1), /PeekPromiseCompletion completionId=1 result=void/);
  assert.equal(w.tables.objects.get("deploy\u0000app")?.promises.size, 0, "and leaves nothing");
});

test("several handlers wait for one promise", () => {
  const w = world();
  const waiters = ["run", "approve", "approve"].map((handler) =>
    w.attempt(w.invoke(`deploy/app/${handler}`)),
  );
  for (const waiter of waiters) waiter.suspend([waiter.promise("approval")]);
  w.checkpoint();
  w.restart();
  assert.match(describeOutcome(settle(w, "approval", "yes")), /existed=false/);
  for (const { id } of waiters) assert.match(w.journal(id).at(-1), /"yes"/);
});

test("when the workflow completes, waiters on open promises fail and settled promises stay readable", () => {
  const w = world();
  const run = w.attempt(w.invoke("deploy/app/run"));
  const waiter = w.attempt(w.invoke("deploy/app/approve"));
  waiter.suspend([waiter.promise("open")]);
  settle(w, "settled", "yes");
  run.return("live");
  assert.match(w.journal(waiter.id).at(-1), /GetPromiseCompletion .*failure 409 .*its promises are closed/);
  const late = w.attempt(w.invoke("deploy/app/approve"));
  late.promise("settled");
  assert.match(w.journal(late.id).at(-1), /"yes"/);
  late.promise("open");
  assert.match(w.journal(late.id).at(-1), /failure 409/);
  late.resolve("open", "x");
  assert.match(w.journal(late.id).at(-1), /failure 409 .*holdfast\.code=workflow-completed/);
  const outside = settle(w, "open", "x");
  assert.equal(outside.ok ? "" : outside.code, "workflow-completed");
  w.checkpoint();
  w.restart();
});

test("a Restate SDK handler can settle a promise after the workflow has completed, and others can read it", () => {
  const w = new World({ settings: { restateVersionMax: 6 } });
  w.register([workflow("deploy", ["approve"])], { restate: RESTATE });
  w.attempt(w.invoke("deploy/app/run")).return("live");
  const late = w.attempt(w.invoke("deploy/app/approve"));
  late.resolve("approval", "x");
  assert.match(w.journal(late.id).at(-1), /CompletePromiseCompletion .*void/);
  late.promise("approval");
  assert.match(w.journal(late.id).at(-1), /GetPromiseCompletion .*"x"/);
});

test("a promise that is settled externally before its workflow starts is kept for the workflow", () => {
  const w = world();
  assert.match(describeOutcome(settle(w, "approval", "yes")), /existed=false/);
  assert.match(describeOutcome(settle(w, "approval", "no")), /existed=true unchanged=true result="yes"/);
  w.checkpoint();
  w.restart();
  const run = w.attempt(w.invoke("deploy/app/run"));
  run.promise("approval");
  assert.match(w.journal(run.id).at(-1), /GetPromiseCompletion completionId=1 result="yes"/);
});

test("a promise that no workflow can have is rejected, from clients and handlers", () => {
  const run = { name: "run", kind: "run", promises: { approval: true } } as const;
  const declared = { name: "strict", kind: "workflow", handlers: [run] } as const;
  const w = new World({ services: [workflow("deploy", []), object("cart", ["add"]), declared] });
  const result = { kind: "void" } as const;
  const codes = ["nobody", "cart", "strict"].map((service) => {
    const { outcome } = w.apply({ kind: "complete-promise", service, key: "k", name: "aproval", result });
    return outcome.ok ? "" : outcome.code;
  });
  assert.deepEqual(codes, ["service-not-found", "promise-not-found", "promise-not-found"]);
  assert.deepEqual([...w.tables.objects.all()], []);
});

test("a promise that a run waits for can be settled even if the newest revision no longer declares it", () => {
  const flow = (promises: Record<string, unknown>) =>
    ({ name: "deploy", kind: "workflow", handlers: [{ name: "run", kind: "run", promises }] }) as const;
  const w = new World({ services: [flow({ approval: true })] });
  const run = w.attempt(w.invoke("deploy/app/run"));
  run.suspend([run.promise("approval")]);
  w.register([flow({ decision: true })]);
  assert.match(describeOutcome(settle(w, "approval", "yes")), /existed=false/);
  assert.match(w.journal(run.id).at(-1), /"yes"/);
  const other = settle(w, "approval", "yes", "later");
  assert.equal(other.ok ? "" : other.code, "promise-not-found");
});

const DAY_MS = 86_400_000;

function namesOf(w: World, key = "app"): string[] {
  return [...(w.tables.objects.get(`deploy\u0000${key}`)?.promises.keys() ?? [])];
}

test("promises of a workflow that never starts expire one retention period after each was settled", () => {
  const w = new World({ services: [workflow("deploy", ["approve"], { workflowRetentionMs: 1_000 })] });
  settle(w, "first", "1");
  w.advance(600);
  settle(w, "second", "2");
  w.advance(399);
  assert.deepEqual(namesOf(w), ["first", "second"]);
  w.advance(1);
  assert.deepEqual(namesOf(w), ["second"]);
  w.restart();
  w.advance(600);
  assert.equal(w.tables.objects.get("deploy\u0000app"), undefined, "and leave nothing");
  assert.equal(w.nextDue(), undefined);
});

test("a workflow that starts in time keeps its promises until it is removed", () => {
  const w = new World({ services: [workflow("deploy", [], { workflowRetentionMs: 1_000 })] });
  settle(w, "early", "1");
  const run = w.attempt(w.invoke("deploy/app/run"));
  w.advance(DAY_MS);
  settle(w, "late", "2");
  w.advance(DAY_MS);
  assert.deepEqual(namesOf(w), ["early", "late"]);
  run.return("live");
  w.must({ kind: "purge", id: run.id, journalOnly: false });
  assert.deepEqual(namesOf(w), []);
});

test("promises of a workflow with zero retention are kept for a day before the workflow starts", () => {
  const w = new World({ services: [workflow("deploy", [], { workflowRetentionMs: 0 })] });
  settle(w, "approval", "yes");
  w.advance(DAY_MS - 1);
  assert.deepEqual(namesOf(w), ["approval"]);
  w.advance(1);
  assert.deepEqual(namesOf(w), []);
});

test("a run that is cancelled before it starts leaves the settled promises to the next run", () => {
  const w = world();
  settle(w, "early", "1");
  const later = w.invoke("deploy/app/run", { delayMs: 1_000 });
  w.must({ kind: "cancel", id: later });
  settle(w, "late", "2");
  const run = w.attempt(w.invoke("deploy/app/run"));
  run.promise("early");
  run.promise("late");
  assert.match(w.journal(run.id).at(-1), /"2"/);
  assert.deepEqual(namesOf(w), ["early", "late"]);
});

test("a waiter for a promise of a workflow that never started leaves nothing behind", () => {
  const w = world();
  const waiter = w.attempt(w.invoke("deploy/app/approve"));
  waiter.suspend([waiter.promise("approval")]);
  w.must({ kind: "kill", id: waiter.id });
  assert.equal(w.tables.objects.get("deploy\u0000app"), undefined);
});

test("only workflows can use promises", () => {
  const w = world();
  for (const ask of ["promise", "peek"] as const) {
    const a = w.attempt(w.invoke("cart/ada/add", { idempotencyKey: ask }));
    a[ask]("approval");
    const row = w.tables.invocations.get(a.id) ?? assert.fail();
    assert.deepEqual([row.status, row.lastFailure?.code], ["paused", "protocol-violation"]);
    w.apply({ kind: "kill", id: a.id });
  }
});

test("an invocation that stops waiting is removed from the waiters of the promise or invocation", () => {
  const w = world();
  const run = w.attempt(w.invoke("deploy/app/run"));
  run.suspend([run.promise("approval")]);
  for (let i = 0; i < 3; i++) {
    const looker = w.attempt(w.invoke("deploy/app/approve"));
    looker.promise("approval");
    looker.attach(run.id);
    looker.return("seen enough");
  }
  assert.equal(w.tables.objects.get("deploy\u0000app")?.promises.get("approval")?.waiters.length, 1);
  assert.equal(w.tables.invocations.get(run.id)?.waiters.length, 0);
});
