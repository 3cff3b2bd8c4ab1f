/** Runs restarts with inherited state and kept calls on the engine, and compares every record with the model. */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  digestStateValue,
  digestStateKeys,
  wasTerminated,
  restartCallIdentity,
  isAbortedRestart,
} from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import {
  bytesOf,
  object,
  parseAddress,
  service,
  workflow,
} from "../../../engine/src/testing/manifest-builders.ts";
import { Partitions } from "../../../engine/src/testing/partitions.ts";
import { World } from "../../../engine/src/testing/test-world.ts";
import { createRandom } from "../random.ts";
import { modelWatcher } from "./histories.ts";

const account = object("account", ["pay", "shared peek"]);
const onFailure = { service: "job", handler: "run", kind: "plain" };
const services = [
  { ...account, handlers: account.handlers.map((each) => ({ ...each, onFailure })) },
  service("job", ["run"]),
  workflow("flow", []),
];
const NOTHING = { keys: { bases: [], steps: [] }, calls: [] };
const PAY = "account/ada/pay";

const newWorld = () => new World({ services, historic: true, watcher: modelWatcher() });
const rowOf = (world, id) => world.tables.invocations.get(id);
const balance = (text) => ({
  kind: "value",
  name: "balance",
  digest: digestStateValue(text && bytesOf(text)),
});
const expecting = (expected, rereads = false, earlier = []) => ({
  ...NOTHING,
  state: { expected: [expected], rereads, earlier },
});

function completed(world, address) {
  const id = world.invoke(address);
  world.attempt(id).return("old");
  return id;
}

function restart(world, id, newId, inherited) {
  const carryOver = { dropped: [], callees: [], inherited: { ...NOTHING, ...inherited } };
  return world.apply({ kind: "restart", id, newId, fromCommand: 0, deployment: undefined, carryOver })
    .outcome;
}

function inheritedCall(address, fields, command = {}) {
  const call = { type: MessageType.Call, ...parseAddress(address), parameter: bytesOf("before"), ...command };
  return { ...restartCallIdentity(call), takesAnyInput: false, inherited: NOTHING, ...fields };
}

const append = (attempt) => attempt.send({ type: MessageType.AppendList, key: "log", items: [bytesOf("1")] });

for (const [expected, change, name] of [
  [balance(undefined), (attempt) => attempt.set("balance", "10"), '"balance"'],
  [
    { kind: "keys", name: "", digest: digestStateKeys([]) },
    (attempt) => attempt.set("a", "1"),
    "the set of keys",
  ],
  [{ kind: "list", name: "log", id: 0, length: 0 }, append, '"log"'],
] as const) {
  test(`a restart fails at the lock if ${name} has changed, unless it rereads the state`, () => {
    const world = newWorld();
    const original = completed(world, PAY);
    restart(world, original, "first", expecting(expected));
    restart(world, original, "second", expecting(expected));
    restart(world, original, "third", expecting(expected, true));
    change(world.attempt("first"));
    world.attempt("first").return("done");
    world.restart();
    world.advance(0);
    const second = rowOf(world, "second");
    assert.deepEqual(second.result.failure.metadata, [["holdfast.code", "restart-unsafe"]]);
    assert.match(second.result.failure.message, new RegExp(`${name}.*--reread-state`));
    assert.deepEqual([second.attempt, second.extras.failureHandler], [0, undefined]);
    assert.deepEqual([isAbortedRestart(second), wasTerminated(second)], [true, false]);
    const third = rowOf(world, "third");
    assert.deepEqual([third.status, third.inherited.state.changed], ["running", [expected.name]]);
    world.replayAll();
  });
}

test("the writes of a restart do not make its later attempts outdated", () => {
  const world = newWorld();
  restart(world, completed(world, PAY), "again", expecting(balance(undefined)));
  world.attempt("again").set("balance", "10");
  world.attempt("again").error("down");
  world.advance(60_000);
  assert.equal(rowOf(world, "again").attempt, 2);
});

test("one record fails at most one restart of a queue", () => {
  const world = newWorld();
  const original = completed(world, PAY);
  const ids = Array.from({ length: 20 }, (_, i) => `again${i}`);
  for (const id of ids) restart(world, original, id, expecting(balance("10")));
  const live = world.invoke(PAY);
  world.fireDue();
  assert.equal(ids.filter((id) => rowOf(world, id).status === "completed").length, 1);
  world.advance(0);
  assert.equal(rowOf(world, live).status, "running");
});

test("the next restart of a workflow receives the signals of its outdated restarts once", () => {
  const world = newWorld();
  const original = completed(world, "flow/a/run");
  for (const [index, id] of ["first", "second", "third"].entries()) {
    assert.ok(
      restart(world, original, id, { ...expecting(balance("1"), index === 2), takesSignals: true }).ok,
    );
    world.signal(original, index === 1 ? 17 : "paid", id);
    world.advance(0);
  }
  assert.deepEqual(
    world
      .journal("third")
      .join()
      .match(/first|second|third/g),
    ["first", "second", "third"],
  );
});

test("a restart receives no result for a closed awakeable ID, not even from an outdated restart", () => {
  const world = newWorld();
  const original = completed(world, "flow/a/run");
  restart(world, original, "outdated", { ...expecting(balance("1")), takesSignals: true });
  world.signal(original, 17, "before");
  world.signal(original, 18, "open");
  world.advance(0);
  restart(world, original, "next", { takesSignals: true, closedAwakeables: [17] });
  world.signal(original, 17, "after");
  world.signal("next", 17, "new");
  assert.deepEqual(
    world
      .journal("next")
      .join()
      .match(/before|open|after|new/g),
    ["open", "new"],
  );
});

for (const partition of [0, 1]) {
  const setUp = () => {
    const cluster = new Partitions(2, services);
    const address = `account/${cluster.keyIn(partition)}/pay`;
    const original = completed(cluster, "job/run");
    const id = cluster.at(0).idOf(parseAddress("job/run"), undefined);
    const begin = (...calls) => {
      assert.ok(restart(cluster.at(0), original, id, { calls }).ok);
      return cluster.attempt(id);
    };
    const results = () => {
      cluster.settle();
      return cluster
        .at(0)
        .journal(id)
        .filter((line) => line.startsWith("CallCompletion"))
        .join();
    };
    return { cluster, address, begin, results };
  };

  test(`a callee in partition ${partition} validates the state that it inherits`, () => {
    const { cluster, address, begin, results } = setUp();
    begin(inheritedCall(address, { inherited: expecting(balance("1")) })).call(address, { input: "before" });
    cluster.settle();
    cluster.at(partition).advance(0);
    assert.match(results(), /--reread-state/);
    cluster.recover();
  });

  test(`kept calls and sends to partition ${partition} start no callee, whatever their input`, () => {
    const { cluster, address, begin, results } = setUp();
    const gone = completed(cluster, address);
    cluster.at(partition).must({ kind: "expire", ids: [gone], budget: true });
    const running = cluster.invoke(address);
    const kept = { isKept: true, takesAnyInput: true, callee: gone };
    const attempt = begin(
      inheritedCall(address, { ...kept, result: { value: btoa("stored") } }, { idempotencyKey: "once" }),
      inheritedCall(address, kept),
      inheritedCall(address, { ...kept, callee: running }),
      inheritedCall(address, kept, { type: MessageType.OneWayCall }),
    );
    let other;
    attempt.batch(() => {
      attempt.call(address, { idempotencyKey: "once" });
      attempt.call(address);
      attempt.call(address);
      attempt.sendTo(address);
      other = attempt.sendTo(address);
    });
    cluster.settle();
    cluster.attempt(running).return("late");
    assert.match(results(), /stored.*404.*late/);
    assert.equal(cluster.row(other).status, "running");
    cluster.recover();
  });
}

test("the engine and the model agree on random histories of restarts that inherit state and calls", () => {
  let outdated = 0;
  for (let seed = 0; seed < Number(process.env["HOLDFAST_HISTORIES"] ?? 8); seed++) {
    const random = createRandom(`state-validation-${seed}`);
    const pick = (items) => items[random.below(items.length)];
    const world = newWorld();
    const rows = () => [...world.tables.invocations.all()].map(([, row]) => row);
    const earlier = () => [{ name: "balance", ...pick([{}, { value: btoa("0") }]) }];
    const state = () =>
      expecting(balance(pick([undefined, "1", "2"])), pick([true, false, false]), earlier());
    completed(world, "flow/a/run");
    for (let step = 0; step < 120; step++) {
      if (step % 10 === 0 || rows().length === 0)
        world.invoke(pick([PAY, PAY, "account/ada/peek", "job/run"]));
      const { id, status, target } = pick(rows());
      const kept = { isKept: true, callee: pick([id, "gone"]), ...pick([{}, { result: {} }]) };
      const calls = [inheritedCall(PAY, pick([kept, { inherited: state() }]))];
      const again = () => restart(world, id, `r${step}`, { ...state(), calls, takesSignals: true });
      const actions = {
        completed: [again, again, again, () => world.apply({ kind: "expire", ids: [id], budget: true })],
        running: [
          () => world.attempt(id).return("done"),
          () => world.attempt(id).call(PAY, { input: "before" }),
          () => target.kind === "exclusive" && world.attempt(id).set("balance", pick(["1", "2"])),
        ],
      }[status] ?? [() => world.apply({ kind: pick(["cancel", "kill"]), id })];
      pick([...actions, () => world.signal(id, pick([17, "paid"]), "x"), () => world.advance(0)])();
    }
    outdated += rows().filter(({ extras }) => extras?.isOutdated === true).length;
    world.replayAll();
  }
  assert.ok(outdated > 0);
});
