import { readdir } from "node:fs/promises";
import { join } from "node:path";

import type { SlipwayDb } from "../database/database.ts";
import { deleteRecord, listRecords, putRecord } from "../database/named-records.ts";
import { ignoreMissingFile } from "../secrets/private-files.ts";
import { BucketBlobStore, copyUploadsToBucket } from "../storage/bucket-blob-store.ts";
import { loadS3KeyPrefixes } from "../storage/bucket-prefixes.ts";
import { GENERATION_RECORDS } from "../storage/deletion-fence.ts";
import { FolderBlobStore } from "../storage/folder-blob-store.ts";
import {
  LOGS_PREFIX,
  listChunks,
  listLogFiles,
  measureSegment,
  uploadChunk,
  type LogIndex,
} from "../storage/log-chunks.ts";
import { recordPrefixes } from "../storage/recorded-prefixes.ts";
import { importHolderFiles } from "../storage/tree-holders.ts";
import { locateBucket, type StoreConfig } from "./open-artifact-stores.ts";

/**
 * Copies a data directory's tree holders, bucket prefix, local blobs, uploads and logs to `database` and the bucket, where
 * replicas expect them. The caller must hold the directory's lock, and no replica may have used the database yet.
 *
 * The directory stays usable. A repeated call replaces the result of an earlier one, whether or not that was complete.
 */
export async function exportDataDirectory(config: StoreConfig, database: SlipwayDb): Promise<void> {
  const directory = join(config.dataDirectory, "store");
  const { own, inherited } = await loadS3KeyPrefixes(directory);
  const location = locateBucket(config, { own, inherited });
  await importHolderFiles(directory, database);
  await database.change(async (change) => {
    // The rows may come from a backup of replicas, whose records describe other objects.
    for (const prefix of [GENERATION_RECORDS, LOGS_PREFIX])
      for (const { name } of await listRecords(change, prefix)) await deleteRecord(change, name);
    await recordPrefixes(change, { own, inherited });
  });

  const folder = new FolderBlobStore(directory);
  const blobs = new BucketBlobStore(location, folder);
  for (const prefix of ["trees/", "images/"])
    for (const key of await folder.list(prefix)) await blobs.copyToBucket(key);
  await copyUploadsToBucket(join(config.dataDirectory, "uploads"), location);

  const logs = join(config.dataDirectory, "deployments");
  for (const deployment of (await readdir(logs).catch(ignoreMissingFile)) ?? []) {
    const segments = [];
    // A local log's cursors contain the inode, so using it as the ID keeps them valid.
    for (const { source, path, inode } of listLogFiles(join(logs, deployment))) {
      const segment = { id: inode, source, bytes: measureSegment(path) };
      for (const chunk of listChunks(deployment, segment)) await uploadChunk(blobs, path, chunk);
      segments.push(segment);
    }
    const index: LogIndex = { segments, positions: [] };
    if (segments.length > 0)
      await database.change((change) => putRecord(change, LOGS_PREFIX + deployment, index));
  }
}
