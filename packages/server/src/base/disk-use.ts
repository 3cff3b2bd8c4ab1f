import { statfsSync } from "node:fs";
import { readdir, stat, statfs } from "node:fs/promises";
import { join } from "node:path";

export type DiskSpace = { readonly totalBytes: number; readonly freeBytes: number };
export type DiskUse = DiskSpace & {
  /** All files in the data directory. */
  readonly usedBytes: number;
  /** Those of the log. */
  readonly logBytes: number;
};

/** Looks at the disk with a data directory. Undefined if the system does not tell: not every file system does. */
export async function diskUse(directory: string): Promise<DiskUse | undefined> {
  try {
    const { blocks, bavail, bsize } = await statfs(directory);
    // A server that shares its log has none here.
    const logBytes = await bytesOf(join(directory, "log")).catch(() => 0);
    const usedBytes = (await bytesOf(directory)) + logBytes;
    return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, usedBytes, logBytes };
  } catch {
    // What the engine cannot write, it reports itself.
    return undefined;
  }
}

/** Only the space, as of now. */
export function diskSpace(directory: string): DiskSpace | undefined {
  try {
    const { blocks, bavail, bsize } = statfsSync(directory);
    return blocks === 0 ? undefined : { totalBytes: blocks * bsize, freeBytes: bavail * bsize };
  } catch {
    return undefined;
  }
}

/** The files directly in a directory. Some may disappear meanwhile. */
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
