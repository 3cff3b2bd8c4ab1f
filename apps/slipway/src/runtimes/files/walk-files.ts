import type { Stats } from "node:fs";
import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";

import { DS_STORE } from "../../storage/ds-store.ts";

/** Yields the stats of every file at or below `path`, excluding directories. Yields nothing if the path does not exist. */
export async function* walkFiles(path: string): AsyncGenerator<Stats> {
  const stats = await lstat(path).catch(() => undefined);
  if (stats === undefined) return; // Programs may delete their files at any time.
  if (!stats.isDirectory()) {
    yield stats;
    return;
  }
  const entries = await opendir(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    return [];
  });
  for await (const { name } of entries) if (name !== DS_STORE) yield* walkFiles(join(path, name));
}

export async function hasFile(path: string): Promise<boolean> {
  // Returning from the loop closes the generator's open directories.
  for await (const _ of walkFiles(path)) return true;
  return false;
}
