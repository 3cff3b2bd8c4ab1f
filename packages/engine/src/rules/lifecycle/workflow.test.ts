import assert from "node:assert/strict";
import { test } from "node:test";

import { describeResult } from "../../testing/format-values.ts";
import { object, service, workflow } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { invocationSerial } from "../core/attempt-identity.ts";

function world(): World {
  return new World({ services: [workflow("deploy", ["status"]), service("mail", ["send"])] });
}

test("a workflow runs once per key, and starting it again returns the existing run", () => {
  const w = world();
  const id = w.invoke("deploy/app/run", { input: "v1" });
  const again = w.tryInvoke("deploy/app/run", { input: "v2" });
  assert.deepEqual(again, {
    ok: true,
    detail: { id, existed: true, serial: invocationSerial(w.tables.invocations.get(id)) },
  });
  w.attempt(id).return("live");
  const after = w.tryInvoke("deploy/app/run", { input: "v1" });
  assert.ok(after.ok && after.detail?.existed === true);
  assert.equal(describeResult(after.detail.result ?? assert.fail()), '"live"');
  assert.notEqual(w.invoke("deploy/other/run"), id);
});

test("a workflow runs once per key even if the call has an arbitrary id", () => {
  const w = world();
  const id = w.invoke("deploy/app/run");
  const again = w.tryInvoke("deploy/app/run", { as: "made-up" });
  assert.deepEqual(again, {
    ok: true,
    detail: { id, existed: true, serial: invocationSerial(w.tables.invocations.get(id)) },
  });
});

test("a handler's second call to a workflow fails, and the first call continues", () => {
  const w = world();
  const caller = w.invoke("mail/send");
  const { id } = w.attempt(caller).call("deploy/app/run");
  const second = w.invoke("mail/send");
  w.attempt(second).call("deploy/app/run");
  assert.match(w.journal(second).at(-1), /failure 409 "The workflow deploy\/app was already started"/);
  w.attempt(id).return("live");
  assert.match(w.journal(caller).at(-1), /"live"/);
});

test("shared handlers can run before, during and after the workflow's run", () => {
  const w = world();
  const before = w.invoke("deploy/app/status");
  const id = w.invoke("deploy/app/run");
  const during = w.invoke("deploy/app/status");
  w.attempt(id).return("live");
  const after = w.invoke("deploy/app/status");
  for (const shared of [before, during, after]) {
    assert.equal(w.tables.invocations.get(shared)?.status, "running");
    w.attempt(shared).return("ok");
  }
});

test("a handler can attach to a workflow and read its output until its retention ends", () => {
  const w = world();
  const id = w.invoke("deploy/app/run");
  const target = { kind: "workflow", service: "deploy", key: "app" } as const;
  const early = w.attempt(w.invoke("mail/send"));
  early.output(target);
  assert.match(w.journal(early.id).at(-1), /GetInvocationOutputCompletion .*void/);
  early.suspend([early.attach(target)]);
  w.attempt(id).return("live");
  assert.match(w.journal(early.id).at(-1), /AttachInvocationCompletion .*"live"/);
  const late = w.attempt(w.invoke("mail/send"));
  late.attach(target);
  assert.match(w.journal(late.id).at(-1), /AttachInvocationCompletion .*"live"/);
  const { keptUntil } = w.tables.invocations.get(id) ?? assert.fail();
  w.now = keptUntil;
  w.must({ kind: "expire", ids: [id], budget: false });
  const gone = w.attempt(w.invoke("mail/send"));
  gone.attach(target);
  assert.match(w.journal(gone.id).at(-1), /failure 404 .*invocation-not-found/);
  assert.equal(w.tables.objects.get("deploy\u0000app"), undefined, "state and promises go with the run");
});

test("a workflow that was purged can be run again", () => {
  const w = world();
  const id = w.invoke("deploy/app/run");
  w.attempt(id).set("step", "1");
  w.attempt(id).return("live");
  w.must({ kind: "purge", id, journalOnly: false });
  assert.equal(w.invoke("deploy/app/run"), id);
  assert.deepEqual([...(w.tables.objects.get("deploy\u0000app")?.state ?? [])], []);
  assert.equal(w.attempt(id).number, 1);
  w.checkStore();
});

/** Runs deploy/app, which sets state and fails, and restarts it as "again". */
function restarted(w: World): string {
  const id = w.invoke("deploy/app/run", { input: "v1" });
  const a = w.attempt(id);
  a.set("step", "1");
  a.return({ code: 500, message: "no" });
  w.must({ kind: "restart", id, newId: "again", fromCommand: 0, deployment: undefined });
  return id;
}

test("a restart becomes the workflow's run and keeps its state and promises; the old run keeps its outcome", () => {
  const w = world();
  const id = restarted(w);
  const promise = { kind: "complete-promise", service: "deploy", key: "app", name: "approval" } as const;
  w.must({ ...promise, result: { kind: "void" } });
  assert.equal(w.invoke("deploy/app/run"), "again");
  assert.equal(w.tables.objects.get("deploy\u0000app")?.state.size, 1);
  assert.equal(describeResult(w.tables.invocations.get(id)?.result ?? assert.fail()), 'failure 500 "no"');
  const twice = w.apply({
    kind: "restart",
    id,
    newId: "other",
    fromCommand: 0,
    deployment: undefined,
  }).outcome;
  assert.match(
    twice.ok ? "" : `${twice.code} ${twice.message}`,
    /^restart-unsupported .*: the current run of deploy\/app is again/,
  );
  w.attempt("again").return("live");
  const after = w.tryInvoke("deploy/app/run");
  assert.equal(describeResult((after.ok ? after.detail?.result : undefined) ?? assert.fail()), '"live"');
  w.restart();
});

test("removing an old workflow run keeps the state and promises, and removing the newest run removes them", () => {
  const w = world();
  const id = restarted(w);
  w.must({ kind: "purge", id, journalOnly: false });
  assert.equal(w.tables.objects.get("deploy\u0000app")?.state.size, 1);
  w.attempt("again").return({ code: 500, message: "no" });
  w.must({ kind: "restart", id: "again", newId: "third", fromCommand: 0, deployment: undefined });
  w.attempt("third").return("live");
  w.must({ kind: "purge", id: "third", journalOnly: false });
  assert.equal(w.tables.invocations.get("again"), undefined);
  assert.equal(w.tables.objects.get("deploy\u0000app"), undefined);
  assert.equal(w.invoke("deploy/app/run"), id, "the key is free");
  w.checkStore();
});

test("a restart that is cancelled before its first attempt does not free the key", () => {
  const w = new World({ services: [workflow("deploy", ["status"])] });
  const limit = { concurrency: 1, description: "", disabled: false };
  const id = w.invoke("deploy/app/run", { scope: "s" });
  w.attempt(id).return({ code: 500, message: "no" });
  w.must({ kind: "change-limit-rules", changes: [{ pattern: "s", rule: limit, expectedVersion: -1 }] });
  w.invoke("deploy/other/run", { scope: "s" });
  w.must({ kind: "restart", id, newId: "again", fromCommand: 0, deployment: undefined });
  w.must({ kind: "cancel", id: "again" });
  const next = w.tryInvoke("deploy/app/run", { scope: "s" });
  assert.deepEqual(next.ok ? [next.detail?.id, next.detail?.existed] : next, ["again", true]);
});

test("a restarted caller joins the workflow that it had started", () => {
  const w = world();
  const caller = w.invoke("mail/send");
  const a = w.attempt(caller);
  const { id: flow } = a.call("deploy/app/run");
  w.attempt(flow).return({ code: 500, message: "no" });
  a.return({ code: 500, message: "no" });
  w.must({ kind: "restart", id: flow, newId: "flow again", fromCommand: 0, deployment: undefined });
  w.must({ kind: "restart", id: caller, newId: "caller again", fromCommand: 0, deployment: undefined });
  assert.equal(w.attempt("caller again").call("deploy/app/run").id, "flow again");
  w.attempt("flow again").return("live");
  assert.match(w.journal("caller again").at(-1), /CallCompletion .*"live"/);
  const stranger = w.attempt(w.invoke("mail/send"));
  stranger.call("deploy/app/run");
  assert.match(w.journal(stranger.id).at(-1), /failure 409 .*already started/);
});

test("a call that was resolved before the service changed its kind is rejected", () => {
  const w = world();
  const id = w.invoke("deploy/app/run");
  w.attempt(id).return("live");
  const body = {
    kind: "invoke",
    id,
    input: new Uint8Array(0),
    inputHash: 0,
    idempotencyKey: undefined,
    startAt: 0,
    source: { kind: "ingress", id: "" },
  } as const;
  w.register([object("deploy", ["run"])], { breaking: true });
  const before = w.apply({
    ...body,
    target: { service: "deploy", key: "app", handler: "run", kind: "run" },
  }).outcome;
  assert.equal(before.ok ? "" : before.code, "handler-not-found");
  w.restart();
});
