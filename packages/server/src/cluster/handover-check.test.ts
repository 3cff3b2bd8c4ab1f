import assert from "node:assert/strict";
import { it } from "node:test";

import { EntryMemory, MemoryEntryStore } from "../../../storage/src/testing/memory-entry-store.ts";
import { checkLogBeforeHandover } from "./handover-check.ts";
import { LogRepair } from "./log-repair.ts";

/** Checks a log that starts at position 3. `onSave` receives the time of each local checkpoint. */
async function riskOf(
  findCheckpoint: () => Promise<number>,
  onSave = (_time: number) => {},
  leadsAt = (_time: number) => true,
) {
  const entries = new MemoryEntryStore(new EntryMemory());
  for (const position of [1, 2, 3]) await entries.put(position, Uint8Array.of(position));
  await entries.trim(2);
  let now = 0;
  const clock = {
    elapsed: () => now,
    after: (ms, wake) => {
      const timer = setImmediate(() => {
        now += ms;
        wake();
      });
      return () => clearImmediate(timer);
    },
  };
  const repair = new LogRepair({ clock, entries, log: { verify: async () => 0 }, values: new Map() });
  return (
    await checkLogBeforeHandover(
      clock,
      {
        repair,
        log: {
          get isLeading() {
            return leadsAt(now);
          },
        },
      },
      () => repair.checkNow(findCheckpoint),
      false,
      async () => onSave(now),
    )
  )?.code;
}

it("a handover is safe only if the check finishes and finds no loss", async () => {
  assert.equal(await riskOf(async () => 2), undefined);
  assert.equal(await riskOf(async () => 1), "incomplete");
  assert.equal(await riskOf(() => Promise.reject(new Error("status 503"))), "unverified");
  assert.equal(await riskOf(() => new Promise(() => {})), "unverified");
});

it("a leader saves its state before and after it waits for a repair", async () => {
  const times = [];
  await riskOf(
    async () => 1,
    (time) => void times.push(time),
  );
  assert.deepEqual(times, [0, 15_000]);
});

it("a leader saves its state unless the check confirms the log", async () => {
  const countSaves = async (findCheckpoint) => {
    let count = 0;
    await riskOf(findCheckpoint, () => void count++);
    return count;
  };
  assert.equal(await countSaves(async () => 2), 0);
  assert.equal(await countSaves(() => Promise.reject(new Error("status 503"))), 1);
  assert.equal(await countSaves(() => new Promise(() => {})), 1);
});

it("a replaced leader stops waiting for a repair, and reports the log as unverified", async () => {
  let lastTime;
  const leadsAt = (time) => (lastTime = time) < 300;
  assert.deepEqual([await riskOf(async () => 1, undefined, leadsAt), lastTime], ["unverified", 300]);
});
