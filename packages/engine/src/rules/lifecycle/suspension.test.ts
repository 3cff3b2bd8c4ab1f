import assert from "node:assert/strict";
import { test } from "node:test";

import { describeEffect } from "../../testing/format-values.ts";
import { service, workflow } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"]), workflow("flow", ["tell"])] });
}

function state(w: World, id: string): string {
  const { status, attempt } = w.tables.invocations.get(id) ?? assert.fail();
  return `${status} ${attempt}`;
}

/** The things that a handler can wait for, each with the action that triggers it. */
const WAITS: ReadonlyArray<{
  readonly what: string;
  readonly wait: (
    w: World,
    id: string,
  ) => { completions?: number[]; signals?: number[]; named?: [string, number][] };
  readonly happen: (w: World, id: string) => void;
}> = [
  {
    what: "a sleep",
    wait: (w, id) => ({ completions: [w.attempt(id).sleep(100)] }),
    happen: (w) => w.advance(100),
  },
  {
    what: "a call",
    wait: (w, id) => ({ completions: [w.attempt(id).call("mail/send", { as: "callee" }).completionId] }),
    happen: (w) => w.attempt("callee").return("sent"),
  },
  {
    what: "a promise",
    wait: (w, id) => ({ completions: [w.attempt(id).promise("p")] }),
    happen: (w) => {
      const teller = w.attempt(w.invoke("flow/k/tell"));
      teller.resolve("p", "x");
    },
  },
  {
    what: "an attach",
    wait: (w, id) => {
      w.invoke("mail/send", { as: "target" });
      return { completions: [w.attempt(id).attach("target")] };
    },
    happen: (w) => w.apply({ kind: "kill", id: "target" }),
  },
  { what: "an awakeable", wait: () => ({ signals: [17] }), happen: (w, id) => w.signal(id, 17, "x") },
  { what: "a named signal", wait: () => ({ named: [["n", 0]] }), happen: (w, id) => w.signal(id, "n", "x") },
  { what: "a cancel", wait: () => ({ signals: [1] }), happen: (w, id) => w.apply({ kind: "cancel", id }) },
];

for (const { what, wait, happen } of WAITS) {
  test(`a suspended invocation resumes when ${what} arrives`, () => {
    const w = world();
    const id = w.invoke("flow/k/run");
    const { completions = [], signals = [], named = [] } = wait(w, id);
    w.attempt(id).suspend(completions, { signals, namedSignals: named });
    w.checkpoint();
    w.restart();
    assert.equal(state(w, id), "suspended 1");
    happen(w, id);
    assert.equal(state(w, id), "running 2");
  });

  test(`${what} that races with the suspension still wakes the invocation`, () => {
    const w = world();
    const id = w.invoke("flow/k/run");
    const { completions = [], signals = [], named = [] } = wait(w, id);
    const attempt = w.attempt(id);
    happen(w, id);
    assert.equal(state(w, id), "running 1");
    attempt.suspend(completions, { signals, namedSignals: named });
    assert.equal(state(w, id), "running 2");
  });
}

test("any one awaited result wakes the handler, and a result that is not awaited does not", () => {
  const w = world();
  const id = w.invoke("flow/k/run");
  const a = w.attempt(id);
  const [short, long] = [a.sleep(100), a.sleep(1_000)];
  a.suspend([long]);
  w.advance(100);
  assert.equal(state(w, id), "suspended 1");
  w.signal(id, 17, "x");
  assert.equal(state(w, id), "suspended 1");
  w.advance(900);
  assert.equal(state(w, id), "running 2");
  const third = w.attempt(id);
  third.suspend([third.sleep(2_000), third.sleep(1_000)]);
  w.advance(1_000);
  assert.equal(state(w, id), "running 3");
  assert.equal(short, 1);
});

test("a notification that arrived during an attempt is found even if a checkpoint has evicted it", () => {
  const w = world();
  const id = w.invoke("flow/k/run");
  const attempt = w.attempt(id);
  const sleep = attempt.sleep(100);
  w.advance(100);
  w.checkpoint();
  attempt.suspend([sleep]);
  assert.equal(state(w, id), "running 2");
});

for (const { what, wait, happen } of WAITS) {
  if (what === "a cancel") continue; // A separate rule handles a cancel that predates the attempt.
  test(`a handler that suspends for ${what} that its attempt started with is paused instead of spinning`, () => {
    const w = world();
    const id = w.invoke("flow/k/run");
    const { completions = [], signals = [], named = [] } = wait(w, id);
    w.attempt(id).suspend(completions, { signals, namedSignals: named });
    happen(w, id);
    assert.equal(state(w, id), "running 2");
    w.attempt(id).suspend(completions, { signals, namedSignals: named });
    assert.equal(state(w, id), "paused 2");
    assert.equal(w.tables.invocations.get(id)?.events.at(-1)?.code, "protocol-violation");
  });
}

test("a handler that suspends for a completion that it never requested is paused", () => {
  const w = world();
  const id = w.invoke("flow/k/run");
  w.attempt(id).suspend([99]);
  assert.equal(state(w, id), "paused 1");
});

test("a cancel that an earlier attempt consumed does not prevent the handler from suspending during cleanup", () => {
  const w = world();
  const id = w.invoke("flow/k/run");
  w.attempt(id).suspend([w.attempt(id).sleep(1_000)], { signals: [1] });
  w.apply({ kind: "cancel", id });
  const cleanup = w.attempt(id).sleep(50);
  w.attempt(id).suspend([cleanup], { signals: [1] });
  assert.equal(state(w, id), "suspended 2");
  w.advance(50);
  assert.equal(state(w, id), "running 3");
  w.apply({ kind: "cancel", id });
  w.attempt(id).suspend([w.attempt(id).sleep(50)], { signals: [1] });
  assert.equal(state(w, id), "suspended 3", "nor does a second one");
});

test("an attempt starts with all existing notifications, and receives later ones in order", () => {
  const w = world();
  const id = w.invoke("flow/k/run", { as: "a" });
  const first = w.attempt(id);
  const sleep = first.sleep(10);
  first.suspend([sleep]);
  w.signal(id, "n", "1");
  const { effects } = w.apply({ kind: "resume", id, deployment: undefined });
  assert.deepEqual(effects.map(describeEffect), ["start-attempt a#2 on dp1: 3 entries"]);
  const second = w.apply({
    kind: "signal",
    id,
    index: 17,
    name: undefined,
    result: { kind: "void" },
    cause: "x",
  });
  assert.deepEqual(second.effects.map(describeEffect), ["deliver a#2 Signal index=17 result=void (x)"]);
});

test("messages that an attempt sent after its suspension are dropped, even if the invocation resumes immediately", () => {
  const w = world();
  const id = w.invoke("flow/k/run");
  const a = w.attempt(id);
  w.signal(id, 17, "x");
  const length = w.tables.invocations.get(id)?.journalLength;
  a.batch(() => {
    a.suspend([], { signals: [17] });
    a.run("behind");
    a.return("behind");
  });
  assert.equal(state(w, id), "running 2");
  assert.equal(w.tables.invocations.get(id)?.journalLength, length);
});
