import { join } from "node:path";

import type { BlobStore } from "../../model/interfaces/blobs.ts";
import { hasUsedBucket } from "../../storage/bucket-prefixes.ts";
import { FolderBlobs } from "../../storage/folder-blobs.ts";
import { TAR_BLOCK_BYTES, paddedSize } from "../../storage/tar-header.ts";
import type { BackupEntry } from "./backup-file.ts";

/** The part of a backup that comes from a bucket. */
export interface RemoteBlobs {
  readonly bytes: number;
  readonly lacks: readonly string[];
  entries(): AsyncGenerator<BackupEntry>;
}

/**
 * Returns the blobs in `keys` that are not in the data directory. They are streamed from the bucket directly into the
 * backup. Each gets the path that it would have in the data directory, so a restore needs no bucket. Blobs in `arriving` are
 * handled the same way, but might not exist yet.
 */
export async function findRemoteBlobs(
  dataDirectory: string,
  blobs: BlobStore,
  keys: readonly string[],
  arriving: readonly string[],
): Promise<RemoteBlobs> {
  const directory = join(dataDirectory, "store");
  const folder = new FolderBlobs(directory);
  const sizes = new Map<string, number>();
  const lacks: string[] = [];
  for (const key of [...keys, ...arriving]) {
    if ((await folder.sizeOf(key)) !== undefined) continue;
    const size = await blobs.sizeOf(key);
    if (size !== undefined) sizes.set(key, size);
    else if (!arriving.includes(key) && hasUsedBucket(directory))
      lacks.push(`${key} in the bucket of an earlier --store`);
  }
  async function* entries(): AsyncGenerator<BackupEntry> {
    const info = { target: "", time: Math.floor(Date.now() / 1_000) };
    for (const [key, size] of sizes) {
      const path = `store/${key}`;
      for (let end = path.indexOf("/"); end !== -1; end = path.indexOf("/", end + 1))
        yield { ...info, type: "5", mode: 0o700, path: path.slice(0, end), size: 0, content: [] };
      const content = await blobs.get(key);
      if (content === undefined) throw new Error(`${key} was deleted during the backup. Try again.`);
      yield { ...info, type: "0", mode: 0o600, path, size, content };
    }
  }
  const bytes = [...sizes.values()].reduce((sum, size) => sum + TAR_BLOCK_BYTES + paddedSize(size), 0);
  return { bytes, lacks, entries };
}
