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
          assignment: () => ({ leaders: [preferred] }),
        },
      },
      {
        node,
        member: { handOver: (to) => (successor = to) },
        roster: { hasSuccessor: true, candidates: ["a", "z"] },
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
