import assert from "node:assert/strict";
import { test } from "node:test";

import { CANCEL_SIGNAL_INDEX, ErrorBehavior, MessageType, type ErrorMessage } from "@holdfast/protocol";

import { describeEffect, describeResult } from "../testing/format-values.ts";
import { object, service, RESTATE } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"]), object("cart", ["add"])] });
}

function row(w: World, id: string) {
  return w.tables.invocations.get(id) ?? assert.fail();
}

function outcome(w: World, id: string): string {
  const { result } = row(w, id);
  return result === undefined ? row(w, id).status : describeResult(result);
}

function cancel(w: World, id: string): string[] {
  const { outcome: came, effects } = w.apply({ kind: "cancel", id });
  assert.ok(came.ok, id);
  return effects.map(describeEffect);
}

const CANCELLED = 'failure 409 "cancelled"';

test("a cancel completes a scheduled or queued invocation immediately", () => {
  const w = world();
  const scheduled = w.invoke("mail/send", { delayMs: 1_000 });
  w.invoke("cart/ada/add");
  const queued = w.invoke("cart/ada/add");
  assert.match(cancel(w, scheduled).join(), /clear-timer/);
  cancel(w, queued);
  assert.deepEqual([outcome(w, scheduled), outcome(w, queued)], [CANCELLED, CANCELLED]);
  assert.equal(w.tables.objects.get("cart\u0000ada")?.inboxLength, 0);
  assert.equal(w.nextDue(), undefined);
});

test("a running attempt is notified of a cancel, and decides how it ends", () => {
  const w = world();
  const id = w.invoke("mail/send", { as: "a" });
  assert.deepEqual(cancel(w, id), ["deliver a#1 Signal index=1 result=void (cancel)"]);
  assert.equal(row(w, id).status, "running");
  w.attempt(id).return("finished all the same");
  assert.equal(outcome(w, id), '"finished all the same"');
});

test("a cancel immediately starts an attempt of a suspended, backing-off or paused invocation", () => {
  const w = world();
  const suspended = w.invoke("mail/send", { as: "s" });
  w.attempt(suspended).suspend([w.attempt(suspended).sleep(10_000)], { signals: [1] });
  const backingOff = w.invoke("mail/send", { as: "b" });
  w.attempt(backingOff).error("no");
  const paused = w.invoke("mail/send", { as: "p" });
  w.must({ kind: "pause", id: paused });
  assert.deepEqual(cancel(w, suspended), ["start-attempt s#2 on dp1: 3 entries"]);
  const [cleared = "", started = ""] = cancel(w, backingOff);
  assert.match(cleared, /clear-timer/);
  assert.equal(started, "start-attempt b#2 on dp1: 2 entries, retry 1");
  assert.deepEqual(cancel(w, paused), ["start-attempt p#2 on dp1: 2 entries"]);
});

test("a cancel of a completed or unknown invocation is rejected", () => {
  const w = world();
  const id = w.invoke("mail/send");
  w.attempt(id).return("sent");
  const codes = [id, "nobody"].map((each) => {
    const { outcome: came } = w.apply({ kind: "cancel", id: each });
    return came.ok ? "" : came.code;
  });
  assert.deepEqual(codes, ["invocation-completed", "invocation-not-found"]);
  assert.equal(outcome(w, id), '"sent"');
});

test("a cancel reaches the callees that the handler waits for, but not its sends", () => {
  const w = world();
  const root = w.invoke("mail/send", { as: "root" });
  const running = w.attempt(root).call("mail/send", { as: "running" }).id;
  const below = w.attempt(running).call("mail/send", { as: "below" }).id;
  w.invoke("cart/ada/add");
  const queued = w.attempt(root).call("cart/ada/add", { as: "queued" }).id;
  const done = w.attempt(root).call("mail/send", { as: "done" }).id;
  w.attempt(done).return("sent");
  const sent = w.attempt(root).sendTo("mail/send", { as: "sent" });
  assert.deepEqual(cancel(w, root), [
    "deliver root#1 Signal index=1 result=void (cancel)",
    "deliver running#1 Signal index=1 result=void (cancel)",
    "deliver below#1 Signal index=1 result=void (cancel)",
    `completed queued ${CANCELLED}`,
    `deliver root#1 CallCompletion completionId=4 result=${CANCELLED} (queued)`,
  ]);
  assert.deepEqual(
    [outcome(w, queued), outcome(w, done), row(w, sent).journalLength],
    [CANCELLED, '"sent"', 1],
  );
  assert.equal(row(w, below).cancelledInAttempt, 1);
});

test("a Restate SDK handler propagates a cancel itself, and the cancel reaches each callee once", () => {
  const w = new World();
  w.register([service("theirs", ["go"])], { restate: RESTATE });
  w.register([service("mail", ["send"])]);
  const root = w.invoke("theirs/go", { as: "root" });
  const callee = w.attempt(root).call("mail/send", { as: "callee" }).id;
  const below = w.attempt(callee).call("mail/send", { as: "below" }).id;
  const cancels = (id: string): number => row(w, id).journalLength;
  const before = [callee, below].map(cancels);
  assert.deepEqual(cancel(w, root), ["deliver root#1 Signal index=1 result=void (cancel)"]);
  assert.deepEqual([callee, below].map(cancels), before, "nobody else was told");
  for (let time = 0; time < 2; time++) {
    w.attempt(root).cancel(callee);
    // The callee uses the Holdfast SDK, which leaves propagation to the state machine.
    assert.deepEqual(
      [callee, below].map(cancels),
      before.map((length) => length + 1),
    );
  }
});

test("a Restate SDK handler cancels its callees itself, regardless of what happened to its deployment", () => {
  type Step = (w: World, caller: string) => void;
  const remove: Step = (w, caller) =>
    void w.must({ kind: "remove-deployment", id: row(w, caller).deployment ?? "", force: true });
  const pause: Step = (w, id) => void w.must({ kind: "pause", id });
  const asksToEnd: Step = (w, id) => void w.must({ kind: "cancel", id });
  const restart: Step = (w) => {
    w.checkpoint();
    w.restart();
  };
  const resumeElsewhere: Step = (w, id) => {
    w.register([service("theirs", ["go"])], { id: "next", url: "http://next", restate: RESTATE });
    w.must({ kind: "resume", id, deployment: "next" });
  };
  const replaceByOurs: Step = (w) =>
    void w.register([service("theirs", ["go"])], { url: "http://theirs", force: true, breaking: true });
  const ways: ReadonlyArray<readonly Step[]> = [
    [asksToEnd],
    [remove, asksToEnd],
    [remove, restart, asksToEnd],
    [remove, asksToEnd, pause, resumeElsewhere],
    [remove, pause, resumeElsewhere, asksToEnd],
    [pause, remove, asksToEnd, pause, resumeElsewhere],
    [asksToEnd, pause, resumeElsewhere],
    [replaceByOurs, asksToEnd],
  ];
  for (const [index, steps] of ways.entries()) {
    const w = new World({ services: [service("mail", ["send"])] });
    w.register([service("theirs", ["go"])], { url: "http://theirs", restate: RESTATE });
    const caller = w.invoke("theirs/go");
    const callee = w.attempt(caller).call("mail/send").id;
    for (const step of steps) step(w, caller);
    assert.equal(row(w, callee).cancelledInAttempt, 0, `${index}: the engine leaves it to the SDK`);
    w.attempt(caller).cancel(callee);
    const told = w.tables.journal(row(w, callee)).filter(({ type }) => type === MessageType.Signal);
    assert.equal(told.length, 1, `${index}`);
  }
});

test("a cancel of a paused handler reaches its callees if its deployment now uses the Holdfast SDK", () => {
  const w = new World({ services: [service("mail", ["send"])] });
  w.register([service("theirs", ["go"])], { url: "http://theirs", restate: RESTATE });
  const caller = w.invoke("theirs/go");
  const callee = w.attempt(caller).call("mail/send").id;
  w.must({ kind: "pause", id: caller });
  w.register([service("theirs", ["go"])], { url: "http://theirs", force: true, breaking: true });
  w.must({ kind: "cancel", id: caller });
  assert.equal(row(w, callee).cancelledInAttempt, 1);
});

test("a callee shared by two cancelled callers is cancelled once", () => {
  const w = world();
  const root = w.invoke("mail/send");
  const callers = ["left", "right"].map((as) => w.attempt(root).call("mail/send", { as }).id);
  for (const caller of callers) w.attempt(caller).call("mail/send", { idempotencyKey: "shared" });
  cancel(w, root);
  assert.equal(row(w, "ik:mail//send/shared").journalLength, 2);
});

test("a kill terminates an invocation in any state, along with all callees that it waits for", () => {
  const w = world();
  const root = w.invoke("mail/send", { as: "root" });
  const below = w.attempt(root).call("cart/ada/add", { as: "below" }).id;
  const next = w.invoke("cart/ada/add", { as: "next" });
  const waiting = w.attempt(w.invoke("mail/send", { as: "waiting" }));
  waiting.attach(below);
  const { effects } = w.apply({ kind: "kill", id: root });
  assert.deepEqual(effects.map(describeEffect), [
    'abort-attempt root#1 "killed"',
    'completed root failure 409 "killed"',
    'abort-attempt below#1 "killed"',
    "start-attempt next#1 on dp1: 1 entries",
    'completed below failure 409 "killed"',
    'deliver waiting#1 AttachInvocationCompletion completionId=1 result=failure 409 "killed" (below)',
  ]);
  assert.equal(row(w, next).status, "running");
  assert.equal(row(w, root).journalLength, 3, "nothing is told to who is dead");
});

test("a kill of a Restate SDK handler also terminates its sends and everything that they started", () => {
  const w = new World();
  w.register([service("theirs", ["go"])], { restate: RESTATE });
  w.register([service("mail", ["send"])]);
  const shared = w.invoke("theirs/go", { idempotencyKey: "shared" });
  const root = w.invoke("theirs/go", { as: "root" });
  const attempt = w.attempt(root);
  const sent = attempt.sendTo("theirs/go", { as: "sent" });
  const later = attempt.sendTo("theirs/go", { as: "later", delayMs: 1_000 });
  const done = attempt.sendTo("theirs/go", { as: "done" });
  assert.equal(attempt.sendTo("theirs/go", { idempotencyKey: "shared" }), shared);
  const ours = attempt.call("mail/send", { as: "ours" }).id;
  const below = w.attempt(sent).sendTo("theirs/go", { as: "below" });
  const onItsOwn = w.attempt(ours).sendTo("mail/send", { as: "onItsOwn" });
  w.attempt(done).return("done");
  // The kill must also work on rows loaded from the store, and after the deployment is removed.
  w.checkpoint();
  w.restart();
  w.must({ kind: "remove-deployment", id: row(w, root).deployment ?? "", force: true });
  w.must({ kind: "kill", id: root });
  for (const id of [root, sent, later, below, ours]) assert.equal(outcome(w, id), 'failure 409 "killed"', id);
  assert.deepEqual(
    [outcome(w, done), outcome(w, shared), outcome(w, onItsOwn)],
    ['"done"', "running", "running"],
  );
  assert.equal(w.nextDue(), undefined, "what was to begin later does not");
});

test("a kill works in every status", () => {
  const reach: Readonly<Record<string, (w: World) => string>> = {
    scheduled: (w) => w.invoke("mail/send", { delayMs: 10 }),
    queued: (w) => {
      w.invoke("cart/ada/add");
      return w.invoke("cart/ada/add");
    },
    running: (w) => w.invoke("mail/send"),
    "backing-off": (w) => {
      const id = w.invoke("mail/send");
      w.attempt(id).error("no");
      return id;
    },
    suspended: (w) => {
      const id = w.invoke("mail/send");
      w.attempt(id).suspend([w.attempt(id).sleep(10)]);
      return id;
    },
    paused: (w) => {
      const id = w.invoke("mail/send");
      w.must({ kind: "pause", id });
      return id;
    },
  };
  for (const [status, make] of Object.entries(reach)) {
    const w = world();
    const id = make(w);
    assert.equal(row(w, id).status, status);
    w.checkpoint();
    w.restart();
    assert.ok(w.apply({ kind: "kill", id }).outcome.ok);
    assert.equal(outcome(w, id), 'failure 409 "killed"');
    assert.equal(w.nextDue(), undefined, "no timer is left");
    assert.equal(w.apply({ kind: "kill", id }).outcome.ok, false, "once");
  }
});

test("when a completion races with a cancel or kill, the first record in the log wins", () => {
  const w = world();
  const id = w.invoke("mail/send");
  w.attempt(id).return("sent");
  assert.equal(w.apply({ kind: "cancel", id }).outcome.ok, false);
  assert.equal(w.apply({ kind: "kill", id }).outcome.ok, false);
  const other = w.invoke("mail/send");
  w.apply({ kind: "kill", id: other });
  const late = w.attempt(other).batch(() => {});
  assert.equal(late.ok, false);
  assert.deepEqual([outcome(w, id), outcome(w, other)], ['"sent"', 'failure 409 "killed"']);
});

function cancelsOf(w: World, id: string): number {
  return w.tables.journal(row(w, id)).filter(({ cause }) => cause === "cancel").length;
}

test("a second cancel reaches neither the handler nor its cleanup calls, but resumes a paused invocation", () => {
  const w = world();
  const id = w.invoke("mail/send");
  cancel(w, id);
  const cleaner = w.attempt(id).call("mail/send").id;
  assert.deepEqual(cancel(w, id), []);
  w.must({ kind: "pause", id });
  cancel(w, id);
  assert.deepEqual([row(w, id).status, cancelsOf(w, id), cancelsOf(w, cleaner)], ["running", 1, 0]);
});

test("in earlier editions, every cancel is appended to the journal", () => {
  const w = new World({ settings: { edition: 4 }, services: [service("mail", ["send"])] });
  const id = w.invoke("mail/send");
  cancel(w, id);
  cancel(w, id);
  assert.equal(cancelsOf(w, id), 2);
});

test("a Restate SDK handler gets a second cancel once it waits for nothing that it started after the first", () => {
  const w = new World();
  w.register([service("theirs", ["go"])], { restate: RESTATE });
  const id = w.invoke("theirs/go");
  const suspend = (completions: number[], ...signals: number[]) =>
    w.attempt(id).send({
      type: MessageType.Suspension,
      completions,
      signals: [CANCEL_SIGNAL_INDEX, ...signals],
      namedSignals: [],
    });
  const before = w.attempt(id).sleep(60_000);
  cancel(w, id);
  const cleanUp = w.attempt(id).sleep(1_000);
  cancel(w, id);
  suspend([cleanUp]);
  suspend([cleanUp]);
  assert.deepEqual([row(w, id).status, cancelsOf(w, id)], ["suspended", 1]);
  w.checkpoint();
  w.restart();
  w.advance(1_000);
  suspend([], 17);
  assert.deepEqual([row(w, id).status, cancelsOf(w, id)], ["suspended", 1]);
  w.signal(id, 17, "yes");
  suspend([before]);
  assert.deepEqual([row(w, id).status, cancelsOf(w, id)], ["running", 2]);
});

test("an attempt that fails before it has seen a cancellation is retried once without delay", () => {
  const statusAfter = (edition: number, error: Partial<ErrorMessage>, failures: number): string => {
    const w = new World({ services: [service("mail", ["send"])], settings: { edition } });
    const id = w.invoke("mail/send");
    cancel(w, id);
    for (let failure = 0; failure < failures; failure++) w.attempt(id).error("no", error);
    return row(w, id).status;
  };
  const pause = { behavior: ErrorBehavior.Pause };
  assert.deepEqual([statusAfter(6, {}, 1), statusAfter(6, pause, 1)], ["running", "running"]);
  assert.deepEqual([statusAfter(6, {}, 2), statusAfter(6, pause, 2)], ["backing-off", "paused"]);
  assert.equal(statusAfter(6, { ...pause, sawCancel: true }, 1), "paused");
  assert.deepEqual([statusAfter(5, {}, 1), statusAfter(5, pause, 1)], ["backing-off", "paused"]);
});
