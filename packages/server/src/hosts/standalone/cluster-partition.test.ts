import assert from "node:assert/strict";
import { test } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { ClusterPartitionHost } from "./cluster-partition.ts";

test("a follower is no rebalancing target while the leader has an older edition", async () => {
  const memory = new EntryMemory();
  const open = (edition) => SharedLog.open({ store: new MemoryEntryStore(memory), writer: "", edition });
  const log = await open(5);
  using partition = ClusterPartitionHost.of(
    { peers: { placement: { partition: 1 } }, shared: { onRest() {}, tell() {}, assignment() {} } },
    {
      node: { name: "own" },
      member: { log, isStandingBy: true, state: { role: "following" }, whyBehind() {} },
      isFit: () => true,
      takeOverMs: 1_000,
    },
  );
  for (const edition of [4, 5]) {
    assert.equal(await (await open(edition)).lead(), true);
    await log.next();
    assert.equal(partition.isCandidate, edition === 5);
  }
});

test("an operator's handover prefers an assigned holder, and otherwise accepts any follower", () => {
  for (const [preferred, expected] of [
    [["own", "absent", "z"], "z"],
    [["own", "absent"], "a"],
  ]) {
    let rest, successor;
    const node = { name: "own" };
    using _ = ClusterPartitionHost.of(
      {
        peers: { placement: { partition: 0, count: 1 }, watchOf: () => ({ lead: { node } }) },
        shared: {
          onRest: (listener) => (rest = listener),
          tell() {},
          assignment: () => ({ leaders: [preferred], holders: [preferred], members: [] }),
        },
      },
      {
        node,
        member: { handOver: (to) => (successor = to) },
        roster: { hasSuccessor: true, candidates: ["a", "z"], available: ["a", "z"] },
        isFit: () => true,
      },
    );
    rest();
    assert.equal(successor, expected);
  }
});

test("the cluster's state omits a follower that is down, although its last report is recent", async () => {
  const servers = ["a", "b", "c"].map((name) => ({ name, role: name === "a" ? "leading" : "following" }));
  // A stopping leader is already down, but still serves.
  const members = servers.map(({ name }) => ({ name, status: name === "c" ? "up" : "down" }));
  using partition = ClusterPartitionHost.of(
    {
      peers: { placement: { partition: 0 } },
      shared: { onRest() {}, tell() {}, assignment: () => ({ members, holders: [], replicated: [] }) },
    },
    {},
  );
  partition.serve({
    partitions: { serve() {}, callAll: async () => [{ status: "fulfilled", value: { servers } }] },
  });
  assert.deepEqual((await partition.info()).partitions[0].servers, [servers[0], servers[2]]);
});

/** The server "own" leads the only partition. `moves` receives the successor of each handover. */
function leaderWith(t, { leaving, holders, leaders, candidates, available, isReplicated = true }) {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const node = { name: "own" };
  const members = ["own", "a", "z"].map((name) => ({ name, status: "up", isLeaving: name === leaving }));
  const assignment = { members, holders: [holders], leaders: [leaders], replicated: [isReplicated] };
  const state = { moves: [], hasLongStep: false, rest: undefined, info: undefined };
  const handOver = async (to, prepare) => (await prepare?.()) !== false && state.moves.push(to) > 0;
  const partition = ClusterPartitionHost.of(
    {
      peers: { placement: { partition: 0, count: 1 }, watchOf: () => ({ lead: { node } }) },
      shared: { onRest: (listener) => (state.rest = listener), tell() {}, assignment: () => assignment },
    },
    {
      node,
      member: { handOver, state: { role: "leading" }, whyBehind() {} },
      roster: { hasSuccessor: true, candidates, available },
      readiness: { whyDisconnected() {} },
      isFit: () => true,
      takeOverMs: 0,
      log: { write() {} },
    },
  );
  t.after(() => partition[Symbol.dispose]());
  const engine = {
    processProbe: { async confirm() {} },
    beginHandover() {},
    quiesce: async () => !state.hasLongStep,
    partitions: { serve: (_, info) => (state.info = info) },
  };
  partition.serve(engine, () => ({}));
  const balance = async () => {
    t.mock.timers.tick(250);
    await new Promise(setImmediate);
  };
  return Object.assign(state, { partition, engine, assignment, balance });
}

for (const [expected, title, holders, leaders, candidates, available] of [
  ["z", "a resting server to a removed one", ["own", "z"], ["own"], [], ["a", "z"]],
  ["z", "a staying holder to a leaving one", ["own", "a", "z"], ["own", "a", "z"], ["a", "z"], ["a", "z"]],
  ["a", "a leaving server to none", ["own", "a"], ["own", "a"], ["a"], ["a"]],
])
  test(`an operator's handover prefers ${title}`, async (t) => {
    const { rest, moves } = leaderWith(t, { leaving: "a", holders, leaders, candidates, available });
    rest();
    await new Promise(setImmediate);
    assert.deepEqual(moves, [expected]);
  });

const RESTING_HOLDERS = { holders: ["a", "z"], leaders: [], candidates: [], available: ["a", "z"] };

test("a leaving leader hands over to a resting holder once that ends its removal", async (t) => {
  const leader = leaderWith(t, { ...RESTING_HOLDERS, leaving: "own", isReplicated: false });
  await leader.balance();
  assert.deepEqual(leader.moves, []);
  leader.assignment.replicated = [true];
  await leader.balance();
  assert.deepEqual(leader.moves, ["a"]);
});

test("a resting leader does not rebalance to another resting server", async (t) => {
  const leader = leaderWith(t, { ...RESTING_HOLDERS, leaving: undefined });
  leader.rest();
  await leader.balance();
  assert.deepEqual(leader.moves, ["a"]);
});

test("only a leaving server delays its takeover", (t) => {
  const { partition, assignment } = leaderWith(t, { ...RESTING_HOLDERS, leaving: "own" });
  assert.ok(partition.electionDelayMs > 0);
  assignment.members[0].isLeaving = false;
  assert.equal(partition.electionDelayMs, 0);
});

test("a leaving leader reports that it waits for a long step, until an operator forces the handover", async (t) => {
  const all = ["a", "z"];
  const leader = leaderWith(t, {
    leaving: "own",
    holders: all,
    leaders: all,
    candidates: all,
    available: all,
  });
  leader.hasLongStep = true;
  await leader.balance();
  assert.deepEqual([leader.moves, leader.info()], [[], { isWaitingForSteps: true }]);
  leader.rest();
  await new Promise(setImmediate);
  assert.deepEqual(leader.moves, ["a"]);
});

test("a handover in an earlier term does not let a removal interrupt a step", async (t) => {
  const leader = leaderWith(t, { ...RESTING_HOLDERS, leaving: "own" });
  leader.rest();
  leader.partition.serve(leader.engine, () => ({}));
  leader.hasLongStep = true;
  await leader.balance();
  assert.deepEqual([leader.moves, leader.info()], [["a"], { isWaitingForSteps: true }]);
});
