/** Backs up and restores in-memory partitions. A restore adds the record that `restoreBackup` adds, but skips no log positions. */
import assert from "node:assert/strict";

import { evenLayout } from "@holdfast/engine";
import { MemoryLogData, MemoryStore, MemoryStoreData, storeRowReader } from "@holdfast/storage";
import type { BackupManifest } from "@holdfast/storage/backup";
import { RestoreRecordBuilder } from "@holdfast/storage/internals";

export type MemoryDisk = { readonly log: MemoryLogData; readonly store: MemoryStoreData };
export type MemoryBackup = { readonly manifest: BackupManifest; readonly disks: readonly MemoryDisk[] };

export function backUpDisks(disks: readonly MemoryDisk[], now: number): MemoryBackup {
  const manifest = { format: 1, version: "", time: new Date(now).toISOString(), position: 0, bytes: 0 };
  return {
    manifest: disks.length === 1 ? manifest : { ...manifest, layout: evenLayout(disks.length) },
    disks: disks.map(copyDisk),
  };
}

/** Returns active data. The backup stays unchanged. */
export async function restoreDisks({ manifest, disks }: MemoryBackup, now: number): Promise<MemoryDisk[]> {
  const restored = disks.map(copyDisk);
  for (const { log, store } of restored) {
    const rows = storeRowReader(await MemoryStore.open({ memory: store }));
    const record = new RestoreRecordBuilder(rows, { manifest, now, activate: true });
    for (const payload of log.payloads.slice(store.appliedPosition + 1 - log.head)) record.replay(payload);
    log.payloads.push(record.build() ?? assert.fail("The backup is unreadable"));
  }
  return restored;
}

function copyDisk({ log, store }: MemoryDisk): MemoryDisk {
  return {
    log: Object.assign(new MemoryLogData(), structuredClone(log)),
    store: Object.assign(new MemoryStoreData(), structuredClone(store)),
  };
}
