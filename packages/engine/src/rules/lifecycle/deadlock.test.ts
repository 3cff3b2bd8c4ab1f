import assert from "node:assert/strict";
import { test } from "node:test";

import type { Attempt, CallHandle } from "../../testing/attempt.ts";
import { object, service, RESTATE } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { isSlotDeadlocked } from "./deadlock.ts";

function world(): World {
  return new World({
    services: [
      object("a", ["x", "shared s"]),
      object("b", ["x"]),
      object("c", ["x"]),
      service("mail", ["send"]),
    ],
  });
}

function status(w: World, id: string): string | undefined {
  return w.tables.invocations.get(id)?.status;
}

/** Makes a call from the attempt, and suspends until the call completes. */
function callAndWait(attempt: Attempt, address: string): CallHandle {
  const call = attempt.call(address);
  attempt.suspend([call.completionId]);
  return call;
}

test("a call to an object's own exclusive handler fails immediately and suggests an alternative", () => {
  const w = world();
  const id = w.invoke("a/k/x", { as: "one" });
  const { id: callee } = w.attempt(id).call("a/k/x");
  assert.equal(status(w, callee), "completed");
  assert.match(
    w.journal(id).at(-1),
    /failure 409 .*Deadlock: a\/k\/x \(one\) .* a\/k.* a one-way send.* holdfast\.code=deadlock/,
  );
  assert.equal(status(w, id), "running");
  w.attempt(id).call("a/other/x");
  assert.match(w.journal(id).at(-1), /id one\.\d/, "another key is another lock");
});

test("a log of the seventh edition keeps its wording of the advice", () => {
  const w = new World({ services: [object("a", ["x"])], settings: { edition: 7 } });
  const id = w.invoke("a/k/x");
  w.attempt(id).call("a/k/x");
  assert.match(w.journal(id).at(-1), /Use ctx\.send, a shared handler/);
});

test("two objects that call each other are a deadlock, and both are named", () => {
  const w = world();
  callAndWait(w.attempt(w.invoke("a/k/x", { as: "one" })), "b/k/x");
  const second = w.tables.objects.get("b\u0000k")?.holder ?? assert.fail();
  w.attempt(second).call("a/k/x");
  assert.match(
    w.journal(second).at(-1),
    /Deadlock: a\/k is held by a\/k\/x \(one\), which waits for b\/k\/x \(one\.\d\), which now calls a\/k/,
  );
  w.attempt(second).return("found out");
  assert.match(w.journal("one").at(-1), /found out/);
});

test("a cycle through three objects is a deadlock, found by the call that closes it", () => {
  const w = world();
  callAndWait(w.attempt(w.invoke("a/k/x", { as: "one" })), "b/k/x");
  const second = w.tables.objects.get("b\u0000k")?.holder ?? assert.fail();
  callAndWait(w.attempt(second), "c/k/x");
  const third = w.tables.objects.get("c\u0000k")?.holder ?? assert.fail();
  w.attempt(third).call("a/k/x");
  assert.match(w.journal(third).at(-1), /deadlock/);
  assert.deepEqual(
    [status(w, "one"), status(w, second), status(w, third)],
    ["suspended", "suspended", "running"],
  );
});

test("a cycle through a plain service and a queue is a deadlock", () => {
  const w = world();
  w.invoke("b/k/x", { as: "busy" });
  const mail = callAndWait(w.attempt(w.invoke("a/k/x", { as: "one" })), "mail/send").id;
  const { id: queued } = w.attempt(mail).call("b/k/x");
  assert.equal(status(w, queued), "queued");
  // The holder of b calls a, whose holder waits for mail, which waits for b.
  w.attempt("busy").call("a/k/x");
  assert.match(w.journal("busy").at(-1), /deadlock/);
  assert.equal(status(w, queued), "queued");
});

test("a long queue is not a deadlock", () => {
  const w = world();
  const first = w.invoke("a/k/x");
  for (let place = 0; place < 50; place++) w.invoke("a/k/x");
  const caller = w.invoke("b/k/x");
  const { id: callee, completionId } = w.attempt(caller).call("a/k/x");
  assert.equal(status(w, callee), "queued");
  w.attempt(caller).suspend([completionId]);
  w.attempt(first).call("b/other/x");
  w.attempt(first).call("a/k/s");
  assert.equal(status(w, caller), "suspended");
  assert.equal(status(w, callee), "queued");
});

test("a send to the handler's own object is not a deadlock, and starts when the lock is free", () => {
  const w = world();
  const id = w.invoke("a/k/x");
  const sent = w.attempt(id).sendTo("a/k/x");
  w.attempt(id).return("done");
  assert.equal(status(w, sent), "running");
});

test("attaching to an invocation that waits for the caller's own lock is a deadlock, and fails only the caller", () => {
  const w = world();
  const id = w.invoke("a/k/x");
  const sent = w.attempt(id).sendTo("a/k/x");
  w.attempt(id).attach(sent);
  assert.match(w.journal(id).at(-1), /AttachInvocationCompletion .*deadlock/);
  assert.equal(status(w, sent), "queued");
  const later = w.attempt(id).sendTo("a/k/x", { delayMs: 60_000 });
  w.attempt(id).attach(later);
  assert.match(w.journal(id).at(-1), /deadlock/, "it could never start before its time, nor after it");
  w.attempt(id).attach(id);
  assert.match(w.journal(id).at(-1), /deadlock/);
  w.attempt(id).return("done");
  assert.equal(status(w, sent), "running");
});

test("a cycle that contains an attach is a deadlock", () => {
  const w = world();
  const id = w.invoke("a/k/x");
  const a = w.attempt(id);
  const sent = a.sendTo("b/k/x");
  a.suspend([a.attach(sent)]);
  w.attempt(sent).call("a/k/x");
  assert.match(w.journal(sent).at(-1), /deadlock/);
});

test("a deadlock with an existing invocation fails the call but not that invocation", () => {
  const w = world();
  const id = w.invoke("a/k/x", { as: "one" });
  const callee = w.invoke("a/k/x", { idempotencyKey: "once" });
  w.attempt(id).call("a/k/x", { idempotencyKey: "once" });
  assert.match(w.journal(id).at(-1), /CallCompletion .*deadlock/);
  assert.equal(status(w, callee), "queued");
  w.attempt(id).return("done");
  assert.equal(status(w, callee), "running");
});

test("calling an invocation that waits for the caller is a deadlock without any lock", () => {
  const w = world();
  const first = w.invoke("mail/send", { idempotencyKey: "first" });
  const { id: second } = callAndWait(w.attempt(first), "mail/send");
  w.attempt(second).call("mail/send", { idempotencyKey: "first" });
  assert.match(w.journal(second).at(-1), /deadlock/);
  // The same through a lock: the callee is already running, and waits for the caller's lock.
  const holder = w.invoke("a/k/x");
  const shared = w.invoke("mail/send", { idempotencyKey: "shared" });
  callAndWait(w.attempt(shared), "a/k/x");
  w.attempt(holder).call("mail/send", { idempotencyKey: "shared" });
  assert.match(w.journal(holder).at(-1), /deadlock/);
  w.attempt(holder).return("done");
  assert.equal(status(w, shared), "suspended");
});

test("a long cycle is described by its two ends only", () => {
  const w = new World({ monitored: false, services: [object("o", ["x"])] });
  let id = w.invoke("o/0/x");
  for (let key = 1; key < 3_000; key++) id = callAndWait(w.attempt(id), `o/${key}/x`).id;
  w.attempt(id).call("o/0/x");
  w.finishSlices();
  const text = w.journal(id).at(-1);
  assert.match(text, /deadlock/);
  assert.ok(text.length < 3_000, `${text.length} characters`);
});

test("Restate SDK handlers in a cycle keep waiting, as they do in Restate, until one is terminated", () => {
  const w = new World({ settings: { restateVersionMax: 6 } });
  w.register([object("a", ["x"])], { restate: RESTATE });
  const id = w.invoke("a/k/x", { as: "one" });
  const { id: callee } = callAndWait(w.attempt(id), "a/k/x");
  assert.deepEqual([status(w, id), status(w, callee)], ["suspended", "queued"]);
  w.apply({ kind: "kill", id });
  assert.deepEqual([status(w, id), status(w, callee)], ["completed", "completed"]);
  assert.equal(status(w, w.invoke("a/k/x", { as: "next" })), "running");
});

test("a cycle that contains a Holdfast SDK handler is broken, whichever call closes it", () => {
  const w = new World({ settings: { restateVersionMax: 6 } });
  w.register([object("a", ["x"])], { id: "ours", url: "http://ours" });
  w.register([object("b", ["x"])], { id: "theirs", url: "http://theirs", restate: RESTATE });
  for (const [first, second] of [
    ["a", "b"],
    ["b", "a"],
  ] as const) {
    callAndWait(w.attempt(w.invoke(`${first}/k/x`, { as: `${first} first` })), `${second}/k/x`);
    const closing = w.tables.objects.get(`${second}\u0000k`)?.holder ?? assert.fail();
    w.attempt(closing).call(`${first}/k/x`);
    assert.match(w.journal(closing).at(-1), /failure 409 .*Deadlock/);
    w.attempt(closing).return("found out");
    w.attempt(`${first} first`).return("done");
  }
});

test("an invocation that holds a slot needed by its callees is detected, within the search budget", () => {
  const w = world();
  const rule = { concurrency: 1, description: "", disabled: false };
  w.must({ kind: "change-limit-rules", changes: [{ pattern: "s", rule, expectedVersion: -1 }] });
  const id = w.invoke("mail/send", { scope: "s" });
  const { id: callee } = w.attempt(id).call("mail/send");
  w.attempt(callee).call("mail/send", { scope: "s" });
  const isFound = (budget = { invocations: 10 }): boolean =>
    isSlotDeadlocked(w.tables, w.tables.invocations.get(id) ?? assert.fail(), budget);
  assert.ok(isFound());
  const { open } = w.tables.invocations.edit(callee);
  const [call] = open.values();
  assert.ok(call);
  for (let i = 0; i < 200_000; i++) open.set(1_000 + i, { ...call, detail: `gone ${i}` });
  assert.equal(isFound(), false);
});
