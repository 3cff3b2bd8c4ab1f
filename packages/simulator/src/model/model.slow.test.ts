import assert from "node:assert/strict";
import { test } from "node:test";

import {
  OPERATOR_RECORD_KINDS,
  defaultApplySettings,
  toObjectRowKey,
  type RecordBody,
} from "@holdfast/engine";
import { MessageType, messageTypeName } from "@holdfast/protocol";
import * as fc from "fast-check";

import { object, RESTATE, service, workflow } from "../../../engine/src/testing/manifest-builders.ts";
import { playHistory } from "../../../engine/src/testing/random-history.ts";
import { World, type WorldWatcher } from "../../../engine/src/testing/test-world.ts";
import { histories, testRandomHistories } from "../testing/random-histories.ts";
import { modelWatcher } from "./histories.ts";

// model.long.test.ts runs more histories.
testRandomHistories(15);

test("the histories cover every kind of record and handler message, both accepted and rejected", async () => {
  const seen = new Set<string>();
  const note: WorldWatcher["applied"] = ({ body }, { outcome }) => {
    seen.add(`${body.kind} ${outcome.ok ? "ok" : "refused"}`);
    if (body.kind !== "attempt-messages" || !outcome.ok) return;
    for (const { type } of body.messages) seen.add(messageTypeName(type));
  };
  // Adding a record kind shifts all random draws, so no fixed number of histories is guaranteed to contain a rare kind.
  let missing = [...expectedKinds(), ...sdkMessages()];
  for (let seed = 1; seed <= 100 && missing.length > 0; seed++) {
    for (const numbers of await fc.sample(histories, { seed, numRuns: 20 }))
      playHistory(numbers, { monitored: false, watcher: { applied: note } });
    missing = missing.filter((name) => !seen.has(name));
  }
  assert.deepEqual(missing, [], "engine/src/testing/random-history.ts never comes to these");
});

/** The record kinds that are never rejected, followed by those that may be. */
const NEVER_REFUSED = ["engine-started", "timers-fired", "expire", "keep-documents", "retire-service"];
const MAY_BE_REFUSED: ReadonlyArray<RecordBody["kind"]> = [
  "invoke",
  "attempt-messages",
  "attempt-lost",
  "signal",
  "complete-promise",
  ...OPERATOR_RECORD_KINDS,
  "register-deployment",
  "remove-deployment",
  "patch-state",
  "configure-service",
  "update-deployment",
  "move",
  "change-limit-rules",
];

function expectedKinds(): string[] {
  const both = MAY_BE_REFUSED.flatMap((kind) => [`${kind} ok`, `${kind} refused`]);
  return [...NEVER_REFUSED.map((kind) => `${kind} ok`), ...both];
}

function sdkMessages(): string[] {
  const sent = Object.entries(MessageType).filter(([name, type]) => {
    const isCommand = type >= MessageType.Output && type <= MessageType.Reschedule;
    const control = ["Suspension", "Error", "End", "ProposeRunCompletion", "RunAttemptFailed"];
    return isCommand || control.includes(name);
  });
  return sent.map(([name]) => name);
}

test("the model and the engine agree on rare cases: long outages, a propagated cancellation and a reused id", () => {
  const settings = { retryPolicy: { ...defaultApplySettings.retryPolicy, initialIntervalMs: 6_000 } };
  const w = new World({
    settings,
    services: [service("mail", ["send"]), workflow("flow", [])],
    watcher: modelWatcher(),
  });
  const away = w.invoke("mail/send");
  for (let lost = 0; lost < 4; lost++) {
    w.lose(away);
    w.advance(20_000);
  }
  const caller = w.invoke("mail/send");
  const { id: callee } = w.attempt(caller).call("mail/send");
  w.apply({ kind: "cancel", id: caller });
  w.attempt(caller).cancel(callee);
  w.register([service("theirs", ["go"])], { id: "gone", restate: RESTATE });
  const orphan = w.invoke("theirs/go");
  w.attempt(orphan).call("mail/send");
  w.must({ kind: "remove-deployment", id: "gone", force: true });
  w.must({ kind: "cancel", id: orphan });
  const run = w.invoke("flow/k/run");
  const { id: old } = w.attempt(run).call("mail/send");
  w.attempt(run).return("does not wait");
  w.must({ kind: "purge", id: run, journalOnly: false });
  w.invoke("flow/k/run");
  const { completionId } = w.attempt(run).call("mail/send");
  w.attempt(run).suspend([completionId]);
  w.attempt(old).return("late");
  w.lose(away);
});

test("the model and the engine agree that a pause blocks scopes with their own rule, but a limit of 0 does not", () => {
  const w = new World({ services: [service("mail", ["send"])], watcher: modelWatcher() });
  const set = (pattern, limits) => {
    const rule = { concurrency: undefined, description: "", disabled: false, ...limits };
    w.must({ kind: "change-limit-rules", changes: [{ pattern, rule, expectedVersion: -1 }] });
  };
  const send = () => ["big", "free", "small"].map((scope) => w.invoke("mail/send", { scope }));
  const statuses = (ids) => ids.map((id) => w.tables.invocations.get(id)?.status);
  set("big", { concurrency: 3 });
  set("free", { unlimited: true });
  set("*", { concurrency: 0 });
  assert.deepEqual(statuses(send()), ["running", "running", "ready"]);
  set("*", { concurrency: 0, afterPause: { concurrency: 0, description: "", disabled: false } });
  const held = send();
  assert.deepEqual(statuses(held), ["ready", "ready", "ready"]);
  set("*", { concurrency: 2 });
  assert.deepEqual(statuses(held), ["running", "running", "running"]);
});

test("removing a run keeps the lock and the inbox after the workflow has become an object", () => {
  const w = new World({ services: [workflow("flow", [])], watcher: modelWatcher() });
  const run = w.invoke("flow/k/run");
  w.attempt(run).return("done");
  w.register([object("flow", ["add"])], { id: "object", breaking: true });
  const [holder, queued] = [w.invoke("flow/k/add"), w.invoke("flow/k/add")];
  w.must({ kind: "purge", id: run, journalOnly: false });
  assert.equal(w.tables.invocations.get(queued)?.status, "queued");
  w.attempt(holder).return("done");
  assert.equal(w.tables.invocations.get(queued)?.status, "running");
});

test("removing a run keeps the state of an idle key after the workflow has become an object", () => {
  const w = new World({ services: [workflow("flow", [])], watcher: modelWatcher() });
  const runs = ["used", "unused"].map((key) => w.invoke(`flow/${key}/run`));
  for (const run of runs) w.attempt(run).return("done");
  w.register([object("flow", ["add"])], { id: "object", breaking: true });
  const attempt = w.attempt(w.invoke("flow/used/add"));
  attempt.set("balance", "7");
  attempt.return("done");
  for (const id of runs) w.must({ kind: "purge", id, journalOnly: false });
  const stateOf = (key) => w.tables.objects.get(toObjectRowKey({ service: "flow", key }))?.state;
  assert.equal(stateOf("used")?.has("balance"), true);
  assert.equal(stateOf("unused"), undefined);
});
