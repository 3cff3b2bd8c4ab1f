/** Combines two sets of files without replacing any file. */

import type { BigIntStats } from "node:fs";
import { link, lstat, mkdir, readdir, rmdir, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";

import { DS_STORE } from "../../storage/ds-store.ts";
import { renameWithRetry } from "../../storage/rename-with-retry.ts";
import { listDir } from "./created-files.ts";

/** Returns the paths at or below `paths` that exist in both directories. Two directories do not conflict, but their entries can. */
export async function findDirMergeConflicts(
  from: string,
  to: string,
  paths: readonly string[],
): Promise<readonly string[]> {
  const conflicts: string[] = [];
  const compare = async (path: string): Promise<void> => {
    const [source, target] = [await readStats(join(from, path)), await readStats(join(to, path))];
    if (source === "missing" || source === "below a file" || target === "missing") return;
    if (target === "below a file") conflicts.push(path);
    else if (source.isDirectory() && target.isDirectory())
      for (const { name } of await listDir(join(from, path))) await compare(`${path}/${name}`);
    else if (!isSameFile(source, target)) conflicts.push(path);
  };
  for (const path of paths) await compare(path);
  return conflicts;
}

/**
 * Moves a file or directory into a directory that a running program uses. Returns false if a path is taken or cannot be
 * addressed. The remaining files then stay in `from`.
 *
 * A file is linked and then unlinked, because a rename would replace a file that the program has just created. A crash between
 * the two leaves one file under both paths, which is not a conflict.
 */
export async function moveWithoutReplacing(from: string, to: string): Promise<boolean> {
  const [source, target] = [await readStats(from), await readStats(to)];
  if (typeof source === "string" || target === "below a file") return false;
  if (target !== "missing" && source.isDirectory() && target.isDirectory()) {
    for (const name of (await readdir(from)).toSorted()) {
      if (name === DS_STORE) await unlink(join(from, name));
      else if (!(await moveWithoutReplacing(join(from, name), join(to, name)))) return false;
    }
    await rmdir(from);
    return true;
  }
  if (target !== "missing" && !isSameFile(source, target)) return false;
  try {
    await mkdir(dirname(to), { recursive: true });
    if (target !== "missing" || (source.isFile() && (await tryLink(from, to)))) await unlink(from);
    else await renameWithRetry(from, to);
    return true;
  } catch (error) {
    if (["EEXIST", "ENOTEMPTY", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return false;
    throw error;
  }
}

/** Returns false if the file system has no hard links. Throws if `to` exists. */
async function tryLink(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") throw error;
    return false;
  }
}

async function readStats(path: string): Promise<BigIntStats | "missing" | "below a file"> {
  try {
    return await lstat(path, { bigint: true });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") return "missing";
    if (code === "ENOTDIR") return "below a file";
    throw error;
  }
}

function isSameFile(one: BigIntStats, other: BigIntStats): boolean {
  return one.nlink > 1n && one.ino === other.ino && one.dev === other.dev;
}
