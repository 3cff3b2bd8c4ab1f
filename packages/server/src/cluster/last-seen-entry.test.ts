import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";
import { temporaryDirectory } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../storage/src/testing/memory-entry-store.ts";
import { saveLastSeenLogEntry, verifyLastSeenLogEntry } from "./last-seen-entry.ts";

const openLog = (memory) =>
  SharedLog.open({ store: new MemoryEntryStore(memory), writer: "one", edition: 1 });

async function append(log, count) {
  for (; count > 0; count--)
    await log.append({ position: log.tail() + 1, payload: Buffer.from([count]) }, log.tail());
}

test("a log that was rolled back while all servers were stopped is detected", async (t) => {
  const directory = temporaryDirectory(t);
  const memory = new EntryMemory();
  const log = await openLog(memory);
  await verifyLastSeenLogEntry(directory, log);
  await log.lead();
  await append(log, 5);
  saveLastSeenLogEntry(directory, log);
  await append(log, 2);
  await verifyLastSeenLogEntry(directory, await openLog(memory));

  for (const position of [6, 7, 8]) memory.entries.delete(position);
  const after = await openLog(memory);
  await assert.rejects(verifyLastSeenLogEntry(directory, after), /ends at 5/);
  await after.lead();
  await append(after, 5);
  await assert.rejects(verifyLastSeenLogEntry(directory, await openLog(memory)), /history does not match/);

  writeFileSync(join(directory, "last-entry"), "6 ab");
  await verifyLastSeenLogEntry(directory, after);
});
