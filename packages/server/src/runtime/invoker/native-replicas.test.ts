/** Tests a deployment that has several processes behind its address. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { idOf, roundRobin, Replica, ReplicaWorld } from "./testing/replicas.ts";

const MINUTE = 60_000;

function openMany(world: ReplicaWorld, first: number, count: number, attempt = 1): void {
  for (let number = first; number < first + count; number++) world.open(idOf(number), attempt);
}

/** Returns a world in which all replicas are connected and have no sessions. */
async function connectedTo(...replicas: readonly Replica[]): Promise<ReplicaWorld> {
  const world = new ReplicaWorld(roundRobin(replicas));
  world.open(idOf(999));
  await world.pass(0);
  for (const replica of replicas) {
    assert.equal(replica.sockets.size, 1);
    replica.end(idOf(999));
    replica.served.length = 0;
  }
  return world;
}

describe("the processes behind one address", () => {
  it("are detected when they come back, even if no attempt needs them yet", async () => {
    const world = new ReplicaWorld(() => "refused");
    world.open(idOf(1));
    await world.settle();
    world.wire.rescan();
    await world.settle();
    assert.deepEqual([world.dials, world.wire.isReachable], [2, false]);
    const replica = new Replica("a");
    world.choose = () => replica;
    await world.pass(60 * MINUTE);
    assert.equal(world.dials, 2, "without work nobody is looked for");
    world.wire.rescan();
    await world.settle();
    assert.equal(world.wire.isReachable, true);
    const { dials } = world;
    world.wire.rescan();
    world.open(idOf(2));
    await world.settle();
    assert.deepEqual([replica.served, world.dials], [[idOf(2)], dials], "they are connected already");
  });

  it("share a burst of sessions, including the burst that opened the connections", async () => {
    const replicas = [new Replica("a"), new Replica("b"), new Replica("c")];
    const world = new ReplicaWorld(roundRobin(replicas));
    openMany(world, 0, 300);
    await world.pass(0);
    assert.deepEqual(
      replicas.map(({ served, sockets }) => [served.length, sockets.size]),
      [
        [100, 1],
        [100, 1],
        [100, 1],
      ],
    );
  });

  it("are chosen round-robin when only one session is open at a time", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    for (let number = 0; number < 10; number++) {
      world.open(idOf(number));
      await world.settle();
      for (const replica of [a, b]) replica.end(idOf(number));
    }
    assert.deepEqual([a.served.length, b.served.length], [5, 5]);
  });

  it("receive more new sessions if they have fewer open ones", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    openMany(world, 0, 20);
    await world.settle();
    for (const id of a.served) a.end(id);
    openMany(world, 20, 10);
    await world.settle();
    assert.deepEqual([a.served.length, b.served.length], [20, 10]);
  });

  it("receive their share if they join while there is work, and are replaced if they leave", async () => {
    const [a, b, c] = [new Replica("a"), new Replica("b"), new Replica("c")];
    const world = new ReplicaWorld(roundRobin([a]));
    world.open(idOf(0));
    await world.pass(20_000);
    world.choose = roundRobin([a, b]);
    for (let number = 1; number <= 30; number++) {
      world.open(idOf(number));
      await world.pass(1_000);
    }
    assert.ok(b.served.length >= 10, `${b.served.length} of 30`);
    world.choose = roundRobin([b, c]);
    a.cut();
    for (let number = 31; number <= 60; number++) {
      world.open(idOf(number));
      await world.pass(1_000);
    }
    assert.ok(c.served.length >= 10, `${c.served.length} of 30`);
  });

  it("are not probed while there is no work", async () => {
    const world = new ReplicaWorld(roundRobin([new Replica("a"), new Replica("b")]));
    world.open(idOf(0));
    await world.pass(MINUTE);
    const { dials } = world;
    await world.pass(60 * MINUTE);
    assert.equal(world.dials, dials);
    world.open(idOf(1));
    await world.settle();
    assert.ok(world.dials > dials, "with the next session somebody looks again");
  });
});

describe("a single process", () => {
  it("keeps one connection that carries all sessions", async () => {
    const alone = new Replica("a");
    const world = new ReplicaWorld(roundRobin([alone]));
    for (let number = 0; number < 100; number++) {
      world.open(idOf(number));
      await world.pass(1_000);
      assert.equal(alone.sockets.size, 1);
    }
    assert.equal(alone.served.length, 100);
    assert.ok(world.dials < 40, `${world.dials} dials in 100 s`);
  });

  it("is dialed only once if its SDK sends no id", async () => {
    const alone = new Replica();
    const world = new ReplicaWorld(roundRobin([alone]));
    openMany(world, 0, 50);
    openMany(world, 50, 50, 2);
    await world.pass(0);
    assert.equal(alone.served.length, 100);
    openMany(world, 100, 50, 2);
    await world.pass(5 * MINUTE);
    assert.deepEqual([alone.served.length, world.dials], [150, 1]);
    alone.cut();
    await world.settle();
    assert.equal(world.lost.size, 150);
    openMany(world, 0, 1, 2);
    await world.settle();
    assert.deepEqual([alone.served.length, world.dials], [151, 2]);
  });

  it("cannot exceed the deployment's connection limit by sending a new id each time", async () => {
    const seen: Replica[] = [];
    const world = new ReplicaWorld((dial) => (seen[dial] = new Replica(`id-${dial}`)));
    for (let number = 0; number < 3; number++) {
      world.open(idOf(number));
      await world.pass(10_000);
    }
    assert.equal(seen.filter(({ sockets }) => sockets.size > 0).length, 100);
  });
});

describe("a process that goes away", () => {
  it("loses only its own sessions, and new sessions go to the other processes immediately", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    openMany(world, 0, 10);
    await world.settle();
    const ofA = [...a.served];
    world.choose = () => "hangs";
    a.cut();
    await world.settle();
    assert.deepEqual(
      [...world.lost],
      ofA.map((id) => [id, true]),
    );
    openMany(world, 10, 10);
    await world.settle();
    assert.equal(b.served.length, 15);
  });

  it("and was the last one causes sessions to be reported as never started until a process is back", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = new ReplicaWorld(roundRobin([a]));
    world.open(idOf(0));
    await world.pass(0);
    world.choose = () => "refused";
    a.cut();
    await world.settle();
    for (const attempt of [1, 2]) {
      world.open(idOf(attempt), attempt);
      await world.settle();
      assert.equal(world.lost.get(idOf(attempt)), false);
      assert.equal(world.wire.isReachable, false);
    }
    world.choose = roundRobin([b]);
    openMany(world, 0, 3, 2);
    await world.pass(0);
    assert.equal(b.served.length, 3);
    assert.equal(world.wire.isReachable, true);
  });

  it("and does not respond to the first dial causes a short delay but no lost session", async () => {
    const a = new Replica("a");
    const world = new ReplicaWorld((dial) => (dial === 0 ? "hangs" : a));
    openMany(world, 0, 30);
    await world.pass(900);
    assert.equal(a.served.length, 0);
    await world.pass(300);
    assert.equal(a.served.length, 10);
    // The remaining sessions were waiting in case other processes responded.
    await world.pass(1_000);
    assert.equal(a.served.length, 30);
  });

  it("gracefully receives no new sessions and keeps its open ones", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    openMany(world, 0, 10);
    await world.settle();
    a.say((writer) => writer.appendGoAway("shutting down"));
    openMany(world, 10, 10);
    await world.settle();
    assert.deepEqual([a.served.length, b.served.length, world.lost.size], [5, 15, 0]);
    world.wire.successorReaches = new Set(["a", "b"]);
    assert.equal(world.wire.mayRepeatSteps, true);
    a.cut();
    await world.settle();
    assert.equal(world.wire.mayRepeatSteps, false);
  });
});

describe("the attempt after a lost or aborted attempt", () => {
  it("goes to the same process, however busy that process is", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    const session = world.open(idOf(0));
    openMany(world, 1, 19);
    await world.settle();
    const [home, other] = a.served.includes(idOf(0)) ? [a, b] : [b, a];
    session.abort("abort timeout");
    for (const id of other.served) other.end(id);
    world.open(idOf(0), 2);
    await world.settle();
    assert.deepEqual([home.served.at(-1), home.served.length, other.served.length], [idOf(0), 11, 10]);
  });

  it("goes to the same process if that process abandoned the session, but not if it rejected the session", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    openMany(world, 0, 10);
    await world.settle();
    const [begun = "", turnedAway = ""] = a.served;
    a.answer(begun, { type: MessageType.Run, completionId: 1, name: "step" });
    for (const id of [begun, turnedAway]) a.giveUp(id);
    assert.deepEqual([world.lost.get(begun), world.lost.get(turnedAway)], [true, false]);
    for (const id of b.served) b.end(id);
    for (const id of [begun, turnedAway]) world.open(id, 2);
    await world.settle();
    assert.deepEqual([a.served.at(-1), b.served.at(-1)], [begun, turnedAway]);
  });

  it("stays with the process that is executing its steps, however often that process rejects an attempt", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    const session = world.open(idOf(0));
    await world.settle();
    const [home, other] = a.served.includes(idOf(0)) ? [a, b] : [b, a];
    session.abort("abort timeout");
    for (const attempt of [2, 3, 4]) {
      world.open(idOf(0), attempt);
      await world.settle();
      home.giveUp(idOf(0));
      await world.settle();
    }
    assert.deepEqual([home.served.length, other.served.length], [4, 0]);
  });

  it("waits until the broken connection to that process is restored", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    openMany(world, 0, 20);
    await world.settle();
    const ofA = [...a.served];
    // The load balancer happens to pick the other process several times.
    const { dials } = world;
    world.choose = (dial) => (dial < dials + 5 ? b : a);
    a.cut();
    await world.settle();
    for (const id of ofA) world.open(id, 2);
    await world.pass(0);
    assert.deepEqual(a.served, [...ofA, ...ofA]);
  });

  it("goes to another process if the original is not found within two seconds", async () => {
    for (const way of ["refused", "hangs"] as const) {
      const [a, b] = [new Replica("a"), new Replica("b")];
      const world = await connectedTo(a, b);
      openMany(world, 0, 20);
      await world.settle();
      const ofA = [...a.served];
      world.choose = () => way;
      a.cut();
      await world.settle();
      for (const id of ofA) world.open(id, 2);
      await world.pass(way === "hangs" ? 2_000 : 0);
      assert.deepEqual(b.served.slice(-10), ofA);
      const { dials } = world;
      for (const id of ofA) world.open(id, 3);
      await world.settle();
      assert.deepEqual([b.served.slice(-10), world.dials], [ofA, dials], "nobody is looked for twice");
    }
  });
});

describe("an engine that starts while handlers are executing steps", () => {
  it("routes retries to the processes that report those steps, and first attempts to any process immediately", async () => {
    const [a, b, c] = [new Replica("a"), new Replica("b"), new Replica("c")];
    const ids = Array.from({ length: 100 }, (_, number) => idOf(number));
    b.atWork = ids.slice(0, 70);
    c.atWork = ids.slice(70);
    const world = new ReplicaWorld(roundRobin([a, b, c]));
    openMany(world, 0, 100, 2);
    openMany(world, 100, 1);
    await world.pass(0);
    assert.deepEqual([a.served, b.served, c.served], [[idOf(100)], b.atWork, c.atWork]);
  });

  it("reports that a handover may repeat steps while a process runs an older SDK", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    b.keepsResults = false;
    const world = new ReplicaWorld(roundRobin([a, b]));
    world.open(idOf(0));
    await world.pass(0);
    world.wire.successorReaches = new Set(["a", "b"]);
    assert.equal(world.wire.mayRepeatSteps, true);
    b.cut();
    await world.settle();
    assert.equal(world.wire.mayRepeatSteps, false);
  });

  it("keeps searching for an expected process, and delays only the retries that no process claims", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    [a.atWork, b.atWork] = [[idOf(0)], [idOf(1)]];
    const world = new ReplicaWorld(() => a, { expected: { ids: ["a", "b"], until: 30_000 } });
    openMany(world, 0, 2, 2);
    world.open(idOf(2));
    await world.pass(20_000);
    assert.deepEqual(a.served.toSorted(), [idOf(0), idOf(2)]);
    world.wire.successorReaches = new Set(["a"]);
    assert.equal(world.wire.mayRepeatSteps, true, "the waiting retry delays the next handover");
    world.choose = roundRobin([a, b]);
    await world.pass(1_000);
    assert.deepEqual(b.served, [idOf(1)]);
  });

  it("does not wait indefinitely for an expected process", async () => {
    const a = new Replica("a");
    const world = new ReplicaWorld(() => a, { expected: { ids: ["b"], until: 30_000 } });
    world.open(idOf(0), 2);
    await world.pass(31_000);
    assert.deepEqual(a.served, [idOf(0)]);
  });

  it("keeps searching while no process claims a retry", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    b.atWork = [idOf(0)];
    const world = new ReplicaWorld((dial) => (dial === 25 ? b : a));
    openMany(world, 0, 2, 2);
    await world.pass(0);
    assert.ok(b.served.includes(idOf(0)));
    assert.equal(a.served.length + b.served.length, 2);
  });

  it("waits for a slow search while processes keep responding", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    b.atWork = [idOf(0)];
    const world = new ReplicaWorld((dial) => (dial === 10 ? b : a));
    world.dialMs = 900;
    openMany(world, 0, 2, 2);
    await world.pass(10_000);
    assert.ok(b.served.includes(idOf(0)));
    assert.equal(a.served.length + b.served.length, 2);
  });

  it("remembers its own steps although the reports also name the attempts of other partitions", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    b.atWork = Array.from({ length: 20_000 }, (_, number) => idOf(number));
    const world = new ReplicaWorld(roundRobin([a, b]));
    world.open(idOf(30_000));
    await world.pass(0);
    openMany(world, 0, 10, 2);
    await world.pass(0);
    assert.deepEqual(b.served, b.atWork.slice(0, 10));
  });

  it("does not wait indefinitely for a process that sends no report", async () => {
    const a = new Replica("a");
    a.atWork = undefined;
    const world = new ReplicaWorld(roundRobin([a]));
    openMany(world, 0, 5, 2);
    openMany(world, 5, 5);
    await world.pass(0);
    assert.equal(a.served.length, 5);
    await world.pass(2_000);
    assert.equal(a.served.length, 10);
    openMany(world, 10, 5, 2);
    await world.settle();
    assert.equal(a.served.length, 15);
  });

  it("honors a later report that arrives before the attempt fails", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = await connectedTo(a, b);
    openMany(world, 0, 10);
    await world.settle();
    const [id = ""] = b.served;
    b.say((writer) => writer.appendAtWork([id]));
    b.end(id);
    for (const other of a.served) a.end(other);
    world.open(id, 2);
    await world.settle();
    assert.equal(b.served.at(-1), id);
  });
});

describe("a closed transport", () => {
  it("leaves no connections, dials or timers, and reports pending sessions as lost", async () => {
    const [a, b] = [new Replica("a"), new Replica("b")];
    const world = new ReplicaWorld((dial) => [a, b][dial] ?? "hangs");
    openMany(world, 0, 4);
    world.open(idOf(4), 2);
    await world.pass(0);
    assert.ok(world.hanging > 0);
    world.wire.close();
    await world.settle();
    assert.deepEqual([a.sockets.size, b.sockets.size, world.hanging, world.lost.size], [0, 0, 0, 5]);
    assert.equal(world.clock.nextAlarm(), Number.POSITIVE_INFINITY);
  });
});

it("a connection that runs out of session numbers is replaced, and closes after its last session", async () => {
  const a = new Replica("a");
  const world = new ReplicaWorld(roundRobin([a]), { sessionNumberMax: 3 });
  openMany(world, 0, 7);
  await world.pass(0);
  assert.equal(a.served.length, 7);
  assert.equal(a.sockets.size, 3);
  for (const id of a.served) a.end(id);
  await world.settle();
  assert.equal(a.sockets.size, 1);
  assert.equal(world.lost.size, 0);
});
