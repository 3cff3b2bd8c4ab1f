import assert from "node:assert/strict";
import { it } from "node:test";

import { PROCESS_PROBE_MS, ProcessProbe } from "./process-probe.ts";
import { idOf, Replica, ReplicaWorld, roundRobin } from "./testing/replicas.ts";

const [a, b, c] = [new Replica("a"), new Replica("b"), new Replica("c")];

for (const [situation, choose, reached] of [
  ["rarely gets one of the processes", (dial) => (dial === 20 ? b : a), ["a", "b"]],
  ["always gets the same process", () => a, ["a"]],
  ["has its own process", () => c, []],
  ["is rejected", () => "refused", []],
  ["gets no response", () => "hangs", []],
])
  it(`a successor that ${situation} confirms ${reached.length} of 2 processes`, async () => {
    const leader = new ReplicaWorld(roundRobin([new Replica("a"), new Replica("b")]));
    leader.open(idOf(0));
    await leader.pass(0);
    const successor = new ReplicaWorld(choose);
    const probe = new ProcessProbe({
      clock: successor.clock,
      dialerFor: () => (listener) => successor.dial(listener),
    });
    const transports = new Map([["dp", { transport: leader.wire }]]);
    const confirmed = new ProcessProbe({ transports }).confirm((processes) => probe.run(processes));
    await successor.pass(PROCESS_PROBE_MS);
    await confirmed;
    assert.deepEqual(probe.expected("dp").ids.toSorted(), reached);
    assert.equal(leader.wire.mayRepeatSteps, reached.length < 2);
    assert.deepEqual([successor.hanging, a.sockets.size, b.sockets.size, c.sockets.size], [0, 0, 0, 0]);
  });
