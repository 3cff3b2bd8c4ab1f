import type { Stats } from "node:fs";
import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";

import { FINDER_FILE } from "../../storage/finder-file.ts";

/** Yields the stats of every file at or below `path`, excluding directories. Yields nothing if the path does not exist. */
export async function* filesWithin(path: string): AsyncGenerator<Stats> {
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
  for await (const { name } of entries) if (name !== FINDER_FILE) yield* filesWithin(join(path, name));
}

export async function hasFile(path: string): Promise<boolean> {
  // Returning from the loop closes the generator's open directories.
  for await (const _ of filesWithin(path)) return true;
  return false;
}
