import assert from "node:assert/strict";
import { test } from "node:test";

import { encodeValue } from "@holdfast/protocol";

import { invocationSerial } from "../../rules/core/attempt-identity.ts";
import { describeResult } from "../../testing/format-values.ts";
import { object, service, workflow, RESTATE } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"]), object("cart", ["add"]), workflow("flow", [])] });
}

function status(w: World, id: string): string | undefined {
  return w.tables.invocations.get(id)?.status;
}

test("a call returns the callee's id immediately, and its outcome when the callee completes", () => {
  const w = world();
  const id = w.invoke("mail/send", { as: "caller" });
  const a = w.attempt(id);
  const call = a.call("cart/ada/add", { as: "callee", input: "shoe" });
  a.suspend([call.completionId]);
  assert.match(w.journal(id).at(-1), /CallInvocationIdCompletion completionId=1 result=id callee/);
  assert.deepEqual(w.tables.invocations.get("callee")?.source, { kind: "invocation", id });
  w.attempt("callee").return("added");
  assert.equal(w.journal(id).at(-1), 'CallCompletion completionId=2 result="added" (callee)');
  assert.equal(status(w, id), "running");
});

test("a callee's failure becomes the call's failure, including its metadata", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const { id: callee } = w.attempt(id).call("cart/ada/add");
  w.attempt(callee).return({ code: 418, message: "teapot", metadata: [["holdfast.data", "x"]] });
  assert.match(w.journal(id).at(-1), /failure 418 "teapot" holdfast\.data=x/);
});

test("an empty outcome is delivered as an empty value, not as void", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const { id: callee } = w.attempt(id).call("cart/ada/add");
  w.attempt(callee).end();
  assert.match(w.journal(id).at(-1), /result="" /);
});

test("a send returns only the callee's id, and the callee starts at the requested time", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const now = w.attempt(id).sendTo("cart/ada/add");
  const later = w.attempt(id).sendTo("cart/bob/add", { delayMs: 500 });
  assert.deepEqual([status(w, now), status(w, later)], ["running", "scheduled"]);
  w.attempt(id).return("done");
  w.attempt(now).return("added");
  w.advance(499);
  assert.equal(status(w, later), "scheduled");
  w.advance(1);
  assert.equal(status(w, later), "running");
  assert.equal(w.journal(id).length, 6, "input, two sends with their ids, output");
});

test("an idempotency key is bound to one input, for calls from handlers and from the ingress", () => {
  const w = world();
  const first = w.invoke("cart/ada/add", { idempotencyKey: "k", input: "shoe" });
  const again = w.tryInvoke("cart/ada/add", { idempotencyKey: "k", input: "shoe" });
  assert.deepEqual(again, {
    ok: true,
    detail: { id: first, existed: true, serial: invocationSerial(w.tables.invocations.get(first)) },
  });
  const conflict = w.tryInvoke("cart/ada/add", { idempotencyKey: "k", input: "hat" });
  assert.equal(conflict.ok ? "" : conflict.code, "idempotency-conflict");
  assert.notEqual(w.invoke("cart/bob/add", { idempotencyKey: "k", input: "hat" }), first, "another object");

  const caller = w.invoke("mail/send");
  w.attempt(caller).call("cart/ada/add", { idempotencyKey: "k", input: "hat" });
  assert.match(w.journal(caller).at(-1), /CallCompletion .*failure 409 .*different input/);
  w.attempt(caller).call("cart/ada/add", { idempotencyKey: "k", input: "shoe" });
  w.attempt(first).return("added");
  assert.match(w.journal(caller).at(-1), /CallCompletion .*"added"/);
  w.attempt(caller).call("cart/ada/add", { idempotencyKey: "k", input: "shoe" });
  assert.match(w.journal(caller).at(-1), /CallCompletion .*"added"/, "also when it is over");

  const late = w.tryInvoke("cart/ada/add", { idempotencyKey: "k", input: "shoe" });
  assert.ok(late.ok && late.detail?.result !== undefined);
  assert.equal(describeResult(late.detail.result), '"added"');
  const lateConflict = w.tryInvoke("cart/ada/add", { idempotencyKey: "k", input: "hat" });
  assert.equal(lateConflict.ok ? "" : lateConflict.code, "idempotency-conflict");
});

test("an input matches the same input as the first release stored it, without type markers", () => {
  const w = world();
  const textOf = (value: unknown): string => new TextDecoder().decode(encodeValue(value));
  const stored = textOf(Uint8Array.of(104, 105));
  const first = w.invoke("cart/ada/add", { idempotencyKey: "k", input: stored });
  assert.equal(w.invoke("cart/ada/add", { idempotencyKey: "k", input: textOf(Buffer.from("hi")) }), first);
  const caller = w.invoke("mail/send");
  w.attempt(caller).call("cart/ada/add", { idempotencyKey: "k", input: textOf(Buffer.from("hi")) });
  w.attempt(first).return("added");
  assert.match(w.journal(caller).at(-1), /CallCompletion .*"added"/);
  const other = w.tryInvoke("cart/ada/add", { idempotencyKey: "k", input: textOf(Buffer.from("ho")) });
  assert.equal(other.ok ? "" : other.code, "idempotency-conflict");
});

test("for Restate SDK handlers, an idempotency key identifies the call regardless of its input", () => {
  const w = new World({ settings: { restateVersionMax: 6 }, services: [service("mail", ["send"])] });
  w.register([service("theirs", ["go"])], { restate: RESTATE });
  const first = w.invoke("theirs/go", { idempotencyKey: "k", input: "at noon" });
  assert.equal(w.invoke("theirs/go", { idempotencyKey: "k", input: "at one" }), first);
  const caller = w.invoke("mail/send");
  w.attempt(caller).call("theirs/go", { idempotencyKey: "k", input: "at two" });
  w.attempt(first).return("gone");
  assert.match(w.journal(caller).at(-1), /CallCompletion .*"gone"/);
});

test("a call that is cancelled or killed before it starts frees its idempotency key", () => {
  const w = world();
  for (const kind of ["cancel", "kill"] as const) {
    const later = { idempotencyKey: kind, delayMs: 1_000 };
    const id = w.invoke("mail/send", later);
    w.must({ kind, id });
    assert.equal(status(w, id), "completed", "and says what became of it until then");
    w.checkpoint();
    const caller = w.invoke("mail/send");
    assert.equal(w.attempt(caller).sendTo("mail/send", later), id);
    assert.equal(status(w, id), "scheduled");
    w.advance(1_000);
    w.attempt(id).return("sent");
    assert.equal(w.invoke("mail/send", later), id, "once it has run it stays what it is");
    assert.equal(status(w, id), "completed");
  }
});

test("a call to an invalid target fails the attempt, which is retried, and leaves no trace in the journal", () => {
  const w = world();
  const codes = (["nothing/x", "mail/nothing", "mail/key/send"] as const).map((address) => {
    const a = w.attempt(w.invoke("mail/send"));
    a.call(address);
    const row = w.tables.invocations.get(a.id) ?? assert.fail();
    assert.deepEqual([row.status, row.journalLength], ["backing-off", 1]);
    return row.lastFailure?.code;
  });
  assert.deepEqual(codes, ["service-not-found", "handler-not-found", "key-invalid"]);
});

test("an empty key fails a call, and pauses a handler that sends", () => {
  const w = world();
  for (const [address, options, code] of [
    ["cart/add", {}, "key-missing"],
    ["mail/send", { idempotencyKey: "" }, "idempotency-key-invalid"],
  ] as const) {
    const a = w.attempt(w.invoke("mail/send"));
    a.call(address, options);
    assert.match(w.journal(a.id).at(-1) ?? "", /CallCompletion .*failure 400 .*empty/);
    a.sendTo(address, options);
    const row = w.tables.invocations.get(a.id);
    assert.deepEqual([row?.status, row?.lastFailure?.code], ["paused", code]);
  }
});

test("an external call to an invalid target is rejected with the same error codes", () => {
  const w = world();
  const codes = ["nothing/x", "mail/nothing", "mail/key/send", "cart/add"].map((address) => {
    const outcome = w.tryInvoke(address);
    return outcome.ok ? "" : outcome.code;
  });
  assert.deepEqual(codes, ["service-not-found", "handler-not-found", "key-invalid", "key-missing"]);
});

test("a rejected command drops the messages after it and keeps those before it", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  a.batch(() => {
    a.run("before");
    a.call("nothing/x");
    a.run("behind");
    a.return("never");
  });
  assert.deepEqual(w.journal(id).slice(1), ['Run completionId=1 name="before"']);
  assert.equal(status(w, id), "backing-off");
});

test("a completed caller is not notified of its callee's outcome", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const { id: callee } = w.attempt(id).call("cart/ada/add");
  w.attempt(id).return("does not wait");
  const length = w.journal(id).length;
  w.attempt(callee).return("added");
  assert.equal(w.journal(id).length, length);
});
