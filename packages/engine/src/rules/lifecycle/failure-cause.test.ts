import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { failureGroupId, findCurrentFailure, type CurrentFailure } from "./failure-cause.ts";

function world(): World {
  return new World({ services: [service("mail", ["send", "check"])] });
}

function seen(w: World, id: string): CurrentFailure | undefined {
  const row = w.tables.invocations.get(id) ?? assert.fail();
  return findCurrentFailure(row, () => w.tables.journalFromEnd(row));
}

function group(w: World, id: string): string | undefined {
  const found = seen(w, id);
  return found === undefined
    ? undefined
    : failureGroupId(w.tables.invocations.get(id) ?? assert.fail(), found);
}

test("a terminal failure names the command that failed, even if the journal is in the store", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  a.propose(a.run("render"), "text");
  const step = a.run("smtp");
  w.checkpoint();
  a.propose(step, { code: 402, message: "refused" });
  w.checkpoint();
  a.propose(a.run("undo render"), "gone");
  a.return({ code: 402, message: "not sent: refused" });
  const expected = { message: "not sent: refused", where: "step smtp", at: w.now };
  assert.deepEqual(seen(w, id), expected);
  w.checkpoint();
  w.restart();
  assert.deepEqual(seen(w, id), expected);
  w.must({ kind: "purge", id, journalOnly: true });
  assert.deepEqual(seen(w, id), { ...expected, where: "" });
});

test("distinguishes a failure of the handler itself from a failed call", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const { id: callee } = w.attempt(id).call("mail/check");
  w.attempt(callee).return({ code: 500, message: "no address" });
  assert.equal(seen(w, callee)?.where, "");
  w.attempt(id).return({ code: 500, message: "no address" });
  assert.equal(seen(w, id)?.where, "call mail/check");
});

test("an invocation that is retrying has a failure until it makes progress", () => {
  const w = world();
  const id = w.invoke("mail/send");
  assert.equal(seen(w, id), undefined);
  w.attempt(id).error('step "smtp": Error: refused', { relatedCommandName: "smtp", relatedCommandIndex: 1 });
  assert.deepEqual(seen(w, id), { message: "refused", where: "step smtp", at: w.now });
  w.advance(100_000);
  const a = w.attempt(id);
  assert.equal(seen(w, id)?.message, "refused", "while the next attempt runs");
  const step = a.run("smtp");
  assert.equal(seen(w, id), undefined);
  a.stepFailed(step, 2, 1_000);
  assert.deepEqual(seen(w, id), { message: "failed 2 times", where: "step smtp", at: w.now });
  a.propose(step, "sent");
  a.return("done");
  assert.equal(seen(w, id), undefined);
});

test("failures with the same cause share a group, whether or not they are terminal", () => {
  const w = world();
  const fail = (handler: string, step: string, message: string): string => {
    const id = w.invoke(`mail/${handler}`);
    const a = w.attempt(id);
    a.propose(a.run(step), { code: 500, message });
    a.return({ code: 500, message });
    return id;
  };
  const first = group(w, fail("send", "smtp", "no answer from 10.0.0.1 for order 17"));
  assert.equal(group(w, fail("send", "smtp", "no answer from 10.0.0.2 for order 99")), first);
  const open = w.invoke("mail/send");
  w.attempt(open).error('step "smtp": Error: no answer from 10.0.0.3 for order 5', {
    relatedCommandName: "smtp",
    relatedCommandIndex: 1,
  });
  assert.equal(group(w, open), first);
  const others = [
    fail("send", "render", "no answer from 10.0.0.1 for order 17"),
    fail("check", "smtp", "no answer from 10.0.0.1 for order 17"),
    fail("send", "smtp", "refused"),
  ].map((id) => group(w, id));
  assert.equal(new Set([first, ...others]).size, 4);
});
