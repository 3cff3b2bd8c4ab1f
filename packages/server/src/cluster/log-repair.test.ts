import assert from "node:assert/strict";
import { test } from "node:test";

import { EntryMemory, MemoryEntries } from "@holdfast/storage/shared";

import { LogRepair } from "./log-repair.ts";

async function prepare() {
  const memory = new EntryMemory();
  const entries = new MemoryEntries(memory);
  for (let position = 1; position <= 9; position++) await entries.put(position, Uint8Array.of(position));
  let now = 0;
  // Every reading is a minute later, so a check is always due.
  const clock = { elapsed: () => (now += 60_000) };
  const repair = new LogRepair({ clock, entries, values: new Map(), onWarning() {} });
  return { memory, entries, repair, codes: () => repair.problems().map(({ code }) => code) };
}

test("trimmed entries are a loss only if no checkpoint covers them", async () => {
  const { memory, entries, repair, codes } = await prepare();
  await entries.trim(4);
  await repair.check(9, async () => 4);
  assert.deepEqual(codes(), []);
  await repair.check(9, async () => 3);
  assert.deepEqual(codes(), ["shared-log-incomplete"]);

  await assert.rejects(repair.repair(() => Promise.reject(new Error("disk full"))));
  assert.deepEqual([codes(), memory.first], [["shared-log-incomplete"], 5]);
  await repair.repair(async () => 7);
  assert.deepEqual([codes(), memory.first], [[], 8]);
});

test("a failing check is reported only while the log accepts entries", async () => {
  const { repair, codes } = await prepare();
  const failing = () => Promise.reject(new Error("stream not found"));
  for (let count = 0; count < 20; count++) await repair.check(9, failing);
  assert.deepEqual(codes(), []);
  for (let position = 10; position < 20; position++) await repair.check(position, failing);
  assert.deepEqual(codes(), ["shared-log-unverified"]);
  assert.match(repair.problems()[0].message, /stream not found.*holdfast backup/);
  await repair.check(20, async () => 0);
  assert.deepEqual(codes(), []);
});
