import type { Stats } from "node:fs";
import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";

/** Facts of all files at and below a path, one by one, without folders. None when there is nothing at the path. */
export async function* filesWithin(path: string): AsyncGenerator<Stats> {
  const stats = await lstat(path).catch(() => undefined);
  if (stats === undefined) return; // Programs may delete their files at any moment.
  if (!stats.isDirectory()) {
    yield stats;
    return;
  }
  const entries = await opendir(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    return [];
  });
  for await (const { name } of entries) yield* filesWithin(join(path, name));
}

export async function hasFile(path: string): Promise<boolean> {
  // A loop closes the folders that it leaves open.
  for await (const _ of filesWithin(path)) return true;
  return false;
}
