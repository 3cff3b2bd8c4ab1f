import { logContract } from "./log.contract.ts";
import { MemoryLogData, MemoryLog } from "./memory-log.ts";

logContract("the memory log", () => {
  const memory = new MemoryLogData();
  return Promise.resolve({
    open: () => MemoryLog.open({ memory }),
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
