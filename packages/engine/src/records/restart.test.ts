import assert from "node:assert/strict";
import { test } from "node:test";

import type { ApplyOutcome } from "../effect.ts";
import { describeEffect } from "../testing/format-values.ts";
import { bytesOf, object, service, workflow } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"]), object("cart", ["add"]), workflow("flow", [])] });
}

function rejection(w: World, id: string, fromCommand: number): string {
  const body = { kind: "restart", id, newId: "refused", fromCommand, deployment: undefined } as const;
  const outcome: ApplyOutcome = w.apply(body).outcome;
  return outcome.ok ? "" : outcome.code;
}

/** Restarts `id` as "again", keeping its journal up to and including `fromCommand`. */
function restart(w: World, id: string, fromCommand: number): void {
  w.must({ kind: "restart", id, newId: "again", fromCommand, deployment: undefined });
}

function entries(w: World, id: string): number {
  return w.tables.invocations.get(id)?.journalLength ?? assert.fail();
}

test("a restart from the beginning keeps the input and nothing else", () => {
  const w = world();
  const id = w.invoke("mail/send");
  w.signal(id, "paid", "early");
  w.attempt(id).run("smtp");
  w.attempt(id).return("sent");
  restart(w, id, 0);
  assert.equal(entries(w, "again"), 1);
});

test("signals in a kept prefix are counted: an awakeable stays settled, and a later signal wakes the handler", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const step = a.run("smtp");
  w.signal(id, 17, "first");
  w.signal(id, "paid", "first");
  a.propose(step, "sent");
  a.return("done");
  restart(w, id, 1);
  const kept = entries(w, "again");
  w.signal("again", 17, "second");
  assert.equal(entries(w, "again"), kept, "the awakeable has its outcome");
  // The handler has consumed the first "paid". The second races with its suspension.
  const again = w.attempt("again");
  w.signal("again", "paid", "second");
  again.suspend([], { namedSignals: [["paid", 1]] });
  assert.equal(w.attempt("again").number, 2);
  w.restart();
});

test("a restart keeps the old invocation, its input and its object's queue", () => {
  const w = world();
  const id = w.invoke("cart/ada/add", { input: "shoe", idempotencyKey: "once" });
  w.attempt(id).return("added");
  w.invoke("cart/ada/add");
  restart(w, id, 0);
  const again = w.tables.invocations.get("again") ?? assert.fail();
  assert.deepEqual(
    [again.status, again.source, again.idempotencyKey],
    ["queued", { kind: "restart", id }, undefined],
  );
  assert.deepEqual(w.journal("again"), ['Input value="shoe"']);
  assert.equal(w.tables.invocations.get(id)?.status, "completed");
  assert.equal(
    w.invoke("cart/ada/add", { input: "shoe", idempotencyKey: "once" }),
    id,
    "the key stays with the old one",
  );
});

test("a kept prefix includes the results of its commands, even late ones, and nothing else", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const first = a.run("first");
  const second = a.run("second");
  a.propose(second, "2");
  a.cancel(id);
  a.propose(first, "1");
  a.return("done");
  restart(w, id, 1);
  assert.deepEqual(w.journal("again"), [
    'Input value=""',
    'Run completionId=1 name="first"',
    'RunCompletion completionId=1 result="1" (handler)',
  ]);
  assert.equal(w.tables.invocations.get("again")?.seedId, id, "what was drawn before is drawn again");
  w.checkpoint();
  w.restart();
  w.continueCompletionIds("again", id);
  const again = w.attempt("again");
  again.propose(again.run("second"), "2");
  again.return("done");
});

test("a prefix that ends at the output or beyond the end of the journal is rejected", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  a.propose(a.run("done"), "1");
  a.sleep(1_000);
  a.return("done");
  assert.deepEqual(
    [3, 4].map((from) => rejection(w, id, from)),
    Array(2).fill("restart-point-invalid"),
  );
  assert.equal(w.tables.invocations.get("refused"), undefined);
  restart(w, id, 1);
});

test("an invocation that has not completed or has lost its journal cannot be restarted", () => {
  const w = world();
  const purged = w.invoke("mail/send");
  w.attempt(purged).return("done");
  w.must({ kind: "purge", id: purged, journalOnly: true });
  const ids = ["nobody", w.invoke("mail/send"), w.invoke("mail/send", { delayMs: 9 }), purged];
  assert.deepEqual(
    ids.map((id) => rejection(w, id, 0)),
    ["invocation-not-found", "invocation-not-completed", "invocation-not-started", "journal-gone"],
  );
});

test("the restart waits again for kept commands that have no result", () => {
  const w = world();
  const id = w.invoke("flow/k/run");
  const a = w.attempt(id);
  const step = a.run("step");
  const nap = a.sleep(1_000);
  const approval = a.promise("approval");
  const settled = a.promise("settled");
  const call = a.call("mail/send");
  const ended = a.call("mail/send");
  w.must({ kind: "kill", id });
  // The kill has reached the callees, too.
  restart(w, id, 6);
  w.checkpoint();
  w.restart();
  w.continueCompletionIds("again", id);
  const again = w.tables.invocations.get("again") ?? assert.fail();
  assert.deepEqual([...again.open.keys()], [step, nap, approval, settled]);
  assert.equal(w.journal("again").filter((entry) => /^CallCompletion .*killed/.test(entry)).length, 2);
  const b = w.attempt("again");
  b.suspend([approval, nap]);
  w.advance(1_000);
  assert.match(w.journal("again").at(-1), /SleepCompletion/);
  w.must({ kind: "complete-promise", service: "flow", key: "k", name: "approval", result: { kind: "void" } });
  assert.match(w.journal("again").at(-1), /GetPromiseCompletion/);
  assert.ok(call.id !== ended.id);
});

test("a callee that is still running completes the call of the restarted invocation", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const { id: callee } = a.call("mail/send");
  a.propose(a.run("step"), "1");
  a.return({ code: 500, message: "no" });
  restart(w, id, 2);
  w.attempt(callee).return("sent");
  assert.match(w.journal("again").at(-1), /CallCompletion .*"sent"/);
  w.must({ kind: "purge", id: callee, journalOnly: false });
  assert.equal(rejection(w, id, 2), "restart-point-invalid", "nothing can bring its result any more");
});

test("a restart can replace the result of the last kept command", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const [first, second] = [a.run("first"), a.run("second")];
  a.propose(second, "2");
  a.propose(first, { code: 500, message: "no" });
  a.sleep(1_000);
  a.return({ code: 500, message: "no" });
  const edited = { kind: "restart", id, newId: "again", deployment: undefined } as const;
  const result = { kind: "value", value: bytesOf("edited") } as const;
  w.must({ ...edited, fromCommand: 1, result });
  assert.deepEqual(w.journal("again").slice(1), [
    'Run completionId=1 name="first"',
    'RunCompletion completionId=1 result="edited" (admin)',
  ]);
  for (const fromCommand of [0, 3, 4]) {
    const { outcome } = w.apply({ ...edited, newId: "refused", fromCommand, result });
    assert.equal(outcome.ok ? "" : outcome.code, "restart-point-invalid");
  }
  w.restart();
});

test("a step that never completed can be given a result", () => {
  const w = world();
  const id = w.invoke("mail/send");
  w.attempt(id).run("hangs");
  w.must({ kind: "kill", id });
  const result = { kind: "value", value: bytesOf("by hand") } as const;
  w.must({ kind: "restart", id, newId: "again", fromCommand: 1, deployment: undefined, result });
  assert.match(w.journal("again").at(-1), /RunCompletion completionId=1 result="by hand" \(admin\)/);
  assert.equal(w.tables.invocations.get("again")?.open.size, 0);
});

test("a restart can choose its deployment, and remembers where its prefix was recorded", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  a.propose(a.run("step"), "1");
  a.return("done");
  w.register([service("mail", ["send"])], { id: "dp9" });
  const body = { kind: "restart", id, newId: "again", fromCommand: 1, deployment: "dp9" } as const;
  const { effects } = w.apply(body);
  assert.deepEqual(effects.map(describeEffect), ["start-attempt again#1 on dp9: 3 entries, recorded on dp1"]);
  assert.equal(w.tables.deployments.get("dp9")?.live, 1);
  const unknown = w.apply({ ...body, newId: "other", deployment: "dp0" }).outcome;
  assert.equal(unknown.ok ? "" : unknown.code, "deployment-not-found");
  const unable = w.apply({
    ...body,
    newId: "other",
    id: w.invoke("cart/ada/add"),
    deployment: "dp9",
  }).outcome;
  assert.equal(unable.ok, false);
});

test("a cancel is dropped if no kept command follows it", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const step = a.run("step");
  w.apply({ kind: "cancel", id });
  w.signal(id, "paid", "yes");
  a.propose(step, "done");
  a.return({ code: 409, message: "cancelled" });
  restart(w, id, 1);
  assert.deepEqual(w.journal("again").slice(2), [
    'Signal signalName="paid" result="yes" (ingress)',
    'RunCompletion completionId=1 result="done" (handler)',
  ]);
});

test("commands issued after a cancel are kept together with the cancel", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  a.run("step");
  w.apply({ kind: "cancel", id });
  a.run("clean up");
  w.apply({ kind: "cancel", id });
  a.return({ code: 409, message: "cancelled" });
  restart(w, id, 2);
  assert.deepEqual(w.journal("again").slice(1), [
    'Run completionId=1 name="step"',
    "Signal index=1 result=void (cancel)",
    'Run completionId=2 name="clean up"',
  ]);
});
