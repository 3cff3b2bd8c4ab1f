import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, open, readdir, readFile, stat } from "node:fs/promises";
import { dirname, join } from "node:path";

import { syncDirectory } from "./folder-blobs.ts";

/** In the directory of the store. It is there once a bucket has been used. */
const NAMES_FOLDER = "names";
const NAME = /^[0-9a-f]{16}$/;

export interface BucketNames {
  readonly own: string;
  /** Those of the directories that this one is a copy of. */
  readonly inherited: readonly string[];
  readonly isNew: boolean;
}

/**
 * The name under which a data directory keeps its objects in a bucket. Who holds an object is known only in that directory, so no other
 * may have the same name. Each name is a file that has its own inode and time of birth as its text. In a copy these no longer agree, so
 * the copy takes a new name. A backup has no names.
 */
export async function bucketNames(directory: string): Promise<BucketNames> {
  const folder = join(directory, NAMES_FOLDER);
  await mkdir(folder, { recursive: true });
  const names = (await readdir(folder)).filter((name) => NAME.test(name));
  for (const own of names) {
    const path = join(folder, own);
    if ((await readFile(path, "utf8")) === (await stampOf(path)))
      return { own, inherited: names.filter((name) => name !== own), isNew: false };
  }
  const own = randomBytes(8).toString("hex");
  await using file = await open(join(folder, own), "wx");
  await file.writeFile(await stampOf(join(folder, own)));
  await file.sync();
  for (const each of [folder, dirname(folder)]) await syncDirectory(each);
  return { own, inherited: names, isNew: true };
}

/** If so, some blobs may be in a bucket that Slipway was not started with this time: none may be named, or another. */
export function hasUsedBucket(directory: string): boolean {
  return existsSync(join(directory, NAMES_FOLDER));
}

async function stampOf(path: string): Promise<string> {
  const { ino, birthtimeNs } = await stat(path, { bigint: true });
  return `${ino} ${birthtimeNs}`;
}
