/** Views of shared storage that cannot change it, whatever the code that uses them attempts. */

import type { EntryStore, SharedFiles } from "@holdfast/storage/shared";

export function readOnlyEntries(entries: EntryStore): EntryStore {
  return {
    location: entries.location,
    localAddress: entries.localAddress,
    range: () => entries.range(),
    hasGaps: () => entries.hasGaps(),
    read: (from) => entries.read(from),
    recall: (name) => entries.recall(name),
    close: () => entries.close(),
    files: readOnlyFiles(entries.files),
    beginAt: rejectWrite,
    put: rejectWrite,
    trim: rejectWrite,
    agree: rejectWrite,
  };
}

export function readOnlyFiles(files: SharedFiles): SharedFiles {
  return {
    list: () => files.list(),
    read: (name) => files.read(name),
    write: rejectWrite,
    remove: rejectWrite,
  };
}

function rejectWrite(): Promise<never> {
  return Promise.reject(new Error("A rehearsal cannot write to shared storage"));
}
