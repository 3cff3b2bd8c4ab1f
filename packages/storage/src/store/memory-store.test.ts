import { storeContract } from "./checkpoint-store.contract.ts";
import { MemoryStore, MemoryStoreData } from "./memory-store.ts";

storeContract("the memory store", () => {
  const memory = new MemoryStoreData();
  // Delay the commit long enough for tests to observe it in flight.
  const defer = (run: () => void): void => {
    setImmediate(() => setImmediate(run));
  };
  return Promise.resolve({
    open: () => MemoryStore.open({ memory, defer }),
    dispose: () => Promise.resolve(),
  });
});
