/** A holder is a reference, usually a deployment ID, that keeps a tree from being deleted. */

import { readdir } from "node:fs/promises";
import { join } from "node:path";

import type { DbTransaction, SlipwayDb } from "../database/database.ts";
import { ignoreMissingFile } from "../secrets/private-files.ts";
import { DS_STORE } from "./ds-store.ts";

/** Earlier versions and their backups have an empty file `holders/<hex>/<holder>` in the store for each holder. */
export const HOLDER_FILES_FOLDER = "holders";

/** Idempotent. */
export async function addTreeHolder(change: DbTransaction, tree: string, holder: string): Promise<void> {
  await change.deleteFrom("treeHolder").where("tree", "=", tree).where("holder", "=", holder).execute();
  await change.insertInto("treeHolder").values({ tree, holder }).execute();
}

/** Adds a row for each holder file in a store's directory, in one transaction. Idempotent, and leaves the files. */
export async function importHolderFiles(directory: string, database: SlipwayDb): Promise<void> {
  const folder = join(directory, HOLDER_FILES_FOLDER);
  const trees = await listNames(folder);
  if (trees.length === 0) return;
  await database.change(async (change) => {
    for (const tree of trees)
      for (const holder of await listNames(join(folder, tree))) await addTreeHolder(change, tree, holder);
  });
}

async function listNames(directory: string): Promise<readonly string[]> {
  return ((await readdir(directory).catch(ignoreMissingFile)) ?? []).filter((name) => name !== DS_STORE);
}
