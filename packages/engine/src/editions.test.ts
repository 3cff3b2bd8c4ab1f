import assert from "node:assert/strict";
import { test } from "node:test";

import type { ScheduleChange } from "./schedule-rows.ts";
import type { ApplySettings } from "./settings.ts";
import { object, RESTATE, service, workflow } from "./testing/manifest-builders.ts";
import { World } from "./testing/test-world.ts";

test("first-edition records are applied by first-edition rules until a newer server starts", () => {
  const w = new World({ settings: { edition: undefined } as unknown as Partial<ApplySettings> });
  w.register([service("theirs", ["go"]), workflow("deploy", ["approve"])], { restate: RESTATE });
  const later = { idempotencyKey: "later", delayMs: 1_000 };
  const id = w.invoke("theirs/go", later);
  w.must({ kind: "cancel", id });
  const statusOfNext = (): string | undefined =>
    w.tables.invocations.get(w.invoke("theirs/go", later))?.status;
  assert.equal(statusOfNext(), "completed", "its key stayed taken");

  w.attempt(w.invoke("theirs/go", { idempotencyKey: "k", input: "at one" }));
  const caller = w.attempt(w.invoke("theirs/go"));
  caller.call("theirs/go", { idempotencyKey: "k", input: "at two" });
  assert.match(w.journal(caller.id).at(-1), /CallCompletion .*failure 409/);

  w.attempt(w.invoke("deploy/app/run")).return("live");
  const approval = w.attempt(w.invoke("deploy/app/approve"));
  approval.resolve("approval", "x");
  assert.match(w.journal(approval.id).at(-1), /CompletePromiseCompletion .*failure 409/);

  w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition: 2 } });
  assert.equal(statusOfNext(), "scheduled");
});

test("a fifth-edition schedule stores neither its replaced timing nor a record of its runs", () => {
  const w = new World({ settings: { edition: 5 } });
  w.register([service("mail", ["send"])]);
  const change = (what: ScheduleChange): unknown =>
    w.must({ kind: "change-schedule", name: "job", change: what });
  const settings = { service: "mail", handler: "send", cron: "@daily", zone: "Asia/Tokyo" };
  change({ op: "create", settings, replace: false, paused: false });
  change({ op: "create", settings, replace: false, paused: true });
  w.advance(5_000);
  change({ op: "update", set: { every: "1s" }, unset: [] });
  change({ op: "backfill", times: [{ due: 1_000, id: w.idOf({ ...settings, key: "" }, undefined) }] });
  const { paused, earlier, covered, formerZone, running } = w.tables.schedules.get("job");
  assert.deepEqual([paused, earlier, covered, formerZone], [undefined, undefined, undefined, undefined]);
  assert.deepEqual(Object.keys(running[0]).toSorted(), ["due", "entry", "id"]);

  w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition: 6 } });
  change({
    op: "run",
    overlap: "allow",
    times: [{ due: w.now, id: w.idOf({ ...settings, key: "" }, undefined) }],
  });
  assert.deepEqual(w.tables.schedules.get("job").covered, [{ from: 0, until: w.now + 1, isLegacy: true }]);
});

test("in the second edition, a cancel reaches the callees of a caller whose deployment was removed", () => {
  const w = new World({ settings: { edition: 2 } });
  w.register([service("theirs", ["go"])], { id: "gone", restate: RESTATE });
  w.register([service("mail", ["send"])]);
  const id = w.invoke("theirs/go");
  const callee = w.attempt(id).call("mail/send").id;
  w.must({ kind: "remove-deployment", id: "gone", force: true });
  w.must({ kind: "cancel", id });
  assert.match(w.journal(callee).at(-1), /^Signal index=1/);
});

test("promises that the second edition kept forever get an expiry time when a newer server starts", () => {
  const w = new World({ settings: { edition: 2, workflowRetentionMs: 1_000 } });
  w.register([workflow("deploy", ["approve"]), workflow("ship", ["approve"]), object("cart", ["add"])]);
  const result = { kind: "void" } as const;
  const early = w.apply({
    kind: "complete-promise",
    service: "deploy",
    key: "app",
    name: "approval",
    result,
  });
  assert.equal(early.outcome.ok, false);
  for (const address of ["deploy/app/approve", "ship/a/approve", "ship/b/approve"]) {
    const approval = w.attempt(w.invoke(address, { scope: "s" }));
    approval.resolve("approval", "x");
    approval.return("done");
  }
  w.attempt(w.invoke("cart/ada/add")).set("items", "1");
  w.invoke("ship/b/run", { scope: "s" });
  w.advance(600);
  w.checkpoint();
  const services = (): string[] => [...w.tables.objects.all()].map(([key]) => key.split("\u0001")[0] ?? "");
  assert.equal(services().length, 4);
  w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition: 3 } });
  w.restart();
  w.advance(399);
  assert.equal(services().length, 4);
  w.advance(1);
  assert.deepEqual(services().toSorted(), ["cart\u0000ada", "ship"]);
});

test("the third edition rejects restarting a workflow, or restarting after a command without a result", () => {
  const w = new World({
    settings: { edition: 3 },
    services: [workflow("deploy", []), service("mail", ["send"])],
  });
  const [flow, mail] = [w.invoke("deploy/app/run"), w.invoke("mail/send")];
  w.attempt(flow).return("live");
  const sending = w.attempt(mail);
  sending.sleep(1_000);
  sending.return("sent");
  const refusals = [flow, mail].map((id) => {
    const body = { kind: "restart", id, newId: "again", deployment: undefined } as const;
    const { outcome } = w.apply({ ...body, fromCommand: id === flow ? 0 : 1 });
    return outcome.ok ? "" : outcome.code;
  });
  assert.deepEqual(refusals, ["restart-unsupported", "restart-point-invalid"]);
});

test("the second edition removes a deployment that serves new calls without requiring force", () => {
  const w = new World({ settings: { edition: 2 } });
  w.register([service("mail", ["send"])], { id: "only" });
  w.must({ kind: "remove-deployment", id: "only", force: false });
  assert.equal(w.tables.service("mail"), undefined);
});

test("a fourth-edition idempotency key always compares input bytes, and a fifth-edition key compares JSON", () => {
  const w = new World({ settings: { edition: 4 }, services: [service("mail", ["send"])] });
  const [input, respelt] = ['{"to": "ada", "copies": 2}', '{"copies":2,"to":"ada"}'];
  const isAccepted = (idempotencyKey, text) => w.tryInvoke("mail/send", { idempotencyKey, input: text }).ok;
  const caller = w.invoke("mail/send");
  w.attempt(caller).sendTo("mail/send", { idempotencyKey: "old", input });
  assert.equal(isAccepted("old", respelt), false);

  w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition: 5 } });
  assert.equal(isAccepted("old", input), true);
  const next = w.attempt(w.invoke("mail/send"));
  const callee = next.sendTo("mail/send", { idempotencyKey: "new", input });
  assert.equal(isAccepted("new", respelt), true);
  assert.equal(isAccepted("new", '{"copies":3,"to":"ada"}'), false);
  next.call("mail/send", { idempotencyKey: "new", input: respelt });
  w.attempt(callee).return("sent");
  assert.match(w.journal(next.id).at(-1), /CallCompletion .*"sent"/);
});

test("from the fifth edition, input that a Restate SDK cannot decode frees the workflow's key", () => {
  for (const [edition, status] of [
    [4, "completed"],
    [5, "running"],
  ] as const) {
    const w = new World({ settings: { edition } });
    w.register([workflow("deploy", [])], { restate: RESTATE });
    w.attempt(w.invoke("deploy/app/run")).return({
      code: 400,
      message: "request could not be decoded into handler input type: no number",
    });
    assert.equal(w.tables.invocations.get(w.invoke("deploy/app/run"))?.status, status);
  }
});
