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
    { peers: { placement: { partition: 1 } }, shared: { onRest() {}, tell() {} } },
    { member: { log, isStandingBy: true, state: { role: "following" }, whyBehind() {} }, takeOverMs: 1_000 },
  );
  for (const edition of [4, 5]) {
    assert.equal(await (await open(edition)).lead(), true);
    await log.next();
    assert.equal(partition.isCandidate, edition === 5);
  }
});
