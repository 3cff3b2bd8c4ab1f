import assert from "node:assert/strict";
import { it } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { LeaderHintVerifier } from "./leader-hints.ts";

it("a reported leader counts only if the log names it, and its address comes from the log", async () => {
  const store = new MemoryEntryStore(new EntryMemory());
  await (await SharedLog.open({ store, writer: "live 10.0.0.1:1", edition: 1 })).lead();
  const confirmed = [];
  const hints = new LeaderHintVerifier({
    clock: { after: (_ms, wake) => wake() },
    openLog: async () => store,
    knownEpoch: () => 0,
    onConfirmed: (leader) => confirmed.push(leader),
  });
  const hint = (name, epoch) => hints.check({ leader: { name, host: "10.0.0.2", port: 2 }, epoch });
  await hint("copy", 1);
  await hint("live", 2);
  assert.deepEqual(confirmed, []);
  await hint("live", 1);
  assert.deepEqual(confirmed, [{ leader: { name: "live", host: "10.0.0.1", port: 1 }, epoch: 1 }]);
});

it("a wrong hint hides no correct one, and is not checked on every poll", async () => {
  const store = new MemoryEntryStore(new EntryMemory());
  await (await SharedLog.open({ store, writer: "live 10.0.0.1:1", edition: 1 })).lead();
  let [opened, known] = [0, 0];
  const hints = new LeaderHintVerifier({
    clock: { after() {} },
    openLog: async () => (opened++, store),
    knownEpoch: () => known,
    onConfirmed: ({ epoch }) => (known = epoch),
  });
  for (let poll = 0; poll < 3; poll++)
    await hints.checkNow([
      { name: "stale", epoch: 9 },
      { name: "live", epoch: 1 },
    ]);
  assert.deepEqual([known, opened], [1, 2]);
});
