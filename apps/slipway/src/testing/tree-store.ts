import { SlipwayDb, openSqliteDialect } from "../database/database.ts";
import type { BlobStore } from "../model/interfaces/blobs.ts";
import { BlobTreeStore } from "../storage/blob-tree-store.ts";

/** Opens a tree store whose holders are in a new in-memory database. */
export async function openTestTreeStore(directory: string, blobs?: BlobStore): Promise<BlobTreeStore> {
  return BlobTreeStore.open(directory, await SlipwayDb.open(openSqliteDialect(":memory:")), blobs);
}
