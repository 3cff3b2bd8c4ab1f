import { readdirSync, statfsSync, statSync } from "node:fs";
import { readdir, stat, statfs } from "node:fs/promises";
import { join } from "node:path";

export type DiskSpace = { readonly totalBytes: number; readonly freeBytes: number };
export type DiskUsage = DiskSpace & {
  /** The total size of the files in the data directory. */
  readonly usedBytes: number;
  readonly logBytes: number;
};

/**
 * Measures the usage of the disk that holds a data directory. Returns undefined if the usage cannot be measured, which
 * happens on some file systems.
 */
export async function readDiskUsage(directory: string): Promise<DiskUsage | undefined> {
  try {
    const { blocks, bavail, bsize } = await statfs(directory);
    // A server that uses a shared log has no local log directory.
    const logBytes = await bytesOf(join(directory, "log")).catch(() => 0);
    const usedBytes = (await bytesOf(directory)) + logBytes;
    return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, usedBytes, logBytes };
  } catch {
    // The error can be ignored here. If the disk is failing, the engine reports its own write errors.
    return undefined;
  }
}

/** Returns only the current total and free space. */
export function diskSpace(directory: string): DiskSpace | undefined {
  try {
    const { blocks, bavail, bsize } = statfsSync(directory);
    return blocks === 0 ? undefined : { totalBytes: blocks * bsize, freeBytes: bavail * bsize };
  } catch {
    return undefined;
  }
}

/** Returns the `usedBytes` of `readDiskUsage` synchronously. A directory that cannot be read counts as empty. */
export function diskUsageSync(directory: string): number {
  let total = 0;
  for (const each of [directory, join(directory, "log")]) {
    try {
      for (const name of readdirSync(each)) {
        const found = statSync(join(each, name), { throwIfNoEntry: false });
        if (found?.isFile() === true) total += found.size;
      }
    } catch {
      // If the disk is failing, the engine reports its own write errors.
    }
  }
  return total;
}

/** Sums the sizes of the files directly inside a directory. Files may be deleted concurrently. */
async function bytesOf(directory: string): Promise<number> {
  const names = await readdir(directory);
  const sizes = names.map((name) =>
    stat(join(directory, name)).then(
      (found) => (found.isFile() ? found.size : 0),
      () => 0,
    ),
  );
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
}
