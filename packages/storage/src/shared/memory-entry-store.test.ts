import { logContract } from "../log/log.contract.ts";
import { EntryMemory, MemoryEntryStore } from "../testing/memory-entry-store.ts";
import { leading, testEntryStore } from "./shared-log-store.contract.ts";

testEntryStore("the system in memory", () => {
  const memory = new EntryMemory();
  return Promise.resolve({
    open: () => Promise.resolve(new MemoryEntryStore(memory)),
    dispose: async () => {},
  });
});

logContract("the shared log", () => {
  const memory = new EntryMemory();
  return Promise.resolve({
    open: () => leading(new MemoryEntryStore(memory)),
    crash: () => Promise.resolve(),
    fill: () => {
      memory.capacityBytes = memory.usedBytes;
    },
    free: () => {
      memory.capacityBytes = Number.POSITIVE_INFINITY;
    },
    dispose: () => Promise.resolve(),
  });
});
