import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, open, readdir, readFile, stat } from "node:fs/promises";
import { dirname, join } from "node:path";

import { syncDirectory } from "./folder-blob-store.ts";

/** The subdirectory of the store that holds the name files. It exists once a bucket has been used. */
const NAMES_FOLDER = "names";
const NAME = /^[0-9a-f]{16}$/;

export interface S3KeyPrefixes {
  readonly own: string;
  /** The names of the data directories from which this data directory was copied. See `loadS3KeyPrefixes`. */
  readonly inherited: readonly string[];
  readonly isNew: boolean;
}

/**
 * Returns the name under which a data directory stores its objects in a bucket. The name must be unique to the directory,
 * because only that directory tracks which objects are in use. Each name is stored as a file that contains its own inode
 * number and birth time. In a copy of the directory, those values no longer match, so the copy gets a new name. Backups do
 * not include the name files.
 */
export async function loadS3KeyPrefixes(directory: string): Promise<S3KeyPrefixes> {
  const folder = join(directory, NAMES_FOLDER);
  await mkdir(folder, { recursive: true });
  const names = (await readdir(folder)).filter((name) => NAME.test(name));
  for (const own of names) {
    const path = join(folder, own);
    if ((await readFile(path, "utf8")) === (await readStamp(path)))
      return { own, inherited: names.filter((name) => name !== own), isNew: false };
  }
  const own = randomBytes(8).toString("hex");
  await using file = await open(join(folder, own), "wx");
  await file.writeFile(await readStamp(join(folder, own)));
  await file.sync();
  for (const each of [folder, dirname(folder)]) await syncDirectory(each);
  return { own, inherited: names, isNew: true };
}

/**
 * Returns true if this data directory has ever used a bucket. If so, some blobs may be unreachable when Slipway runs with a
 * different bucket or without one.
 */
export function hasUsedBucket(directory: string): boolean {
  return existsSync(join(directory, NAMES_FOLDER));
}

async function readStamp(path: string): Promise<string> {
  const { ino, birthtimeNs } = await stat(path, { bigint: true });
  return `${ino} ${birthtimeNs}`;
}
