import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"])] });
}

test("attaching waits for the outcome, or returns it immediately if there is one", () => {
  const w = world();
  const target = w.invoke("mail/send");
  const early = w.attempt(w.invoke("mail/send"));
  early.suspend([early.attach(target)]);
  w.attempt(target).return("sent");
  assert.match(w.journal(early.id).at(-1), /AttachInvocationCompletion completionId=1 result="sent"/);
  assert.equal(w.attempt(early.id).number, 2);
  const late = w.attempt(w.invoke("mail/send"));
  late.attach(target);
  assert.match(w.journal(late.id).at(-1), /AttachInvocationCompletion completionId=1 result="sent"/);
});

test("every invocation that attaches to the same target receives its outcome", () => {
  const w = world();
  const target = w.invoke("mail/send");
  const waiters = [1, 2, 3].map(() => w.attempt(w.invoke("mail/send")));
  for (const waiter of waiters) waiter.attach(target);
  w.checkpoint();
  w.restart();
  w.apply({ kind: "kill", id: target });
  for (const { id } of waiters) assert.match(w.journal(id).at(-1), /failure 409 "killed"/);
});

test("attaching to an unknown invocation fails with a not-found error", () => {
  const w = world();
  const a = w.attempt(w.invoke("mail/send"));
  a.attach("nobody");
  assert.match(w.journal(a.id).at(-1), /failure 404 "not found" holdfast\.code=invocation-not-found/);
  a.output("nobody");
  assert.match(w.journal(a.id).at(-1), /GetInvocationOutputCompletion .*failure 404/);
});

test("the output is void while the invocation is in flight, and is its outcome once it has completed", () => {
  const w = world();
  const target = w.invoke("mail/send");
  const a = w.attempt(w.invoke("mail/send"));
  a.output(target);
  assert.match(w.journal(a.id).at(-1), /result=void/);
  w.attempt(target).return({ code: 500, message: "no" });
  a.output(target);
  assert.match(w.journal(a.id).at(-1), /failure 500 "no"/);
});

test("a handler can attach to a call by its target and idempotency key", () => {
  const w = world();
  const target = w.invoke("mail/send", { idempotencyKey: "k" });
  const a = w.attempt(w.invoke("mail/send"));
  a.attach({ kind: "idempotent", service: "mail", key: "", handler: "send", idempotencyKey: "k" });
  w.attempt(target).return("sent");
  assert.match(w.journal(a.id).at(-1), /result="sent"/);
});
