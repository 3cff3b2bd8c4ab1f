/** Handles archive entries that Windows cannot create as they are. */

import { linkSync, lstatSync, symlinkSync } from "node:fs";
import { join, posix, resolve } from "node:path";

/** The maximum length of a chain of links, as on Linux. */
const HOPS_MAX = 40;

export interface ArchiveLink {
  /** The normalized path within the archive. */
  readonly name: string;
  readonly target: string;
}

/** Returns whether Windows can store an archive path. A backslash would be a separator, and a colon would name a hidden stream. */
export function isValidWindowsPath(path: string): boolean {
  return !/[\\<>:"|?*]/.test(path);
}

/**
 * Creates an archive's links in `directory`. Symbolic links require Developer Mode. Without it, a link to a file of the archive
 * becomes a hard link, and any other link becomes a junction, as in npm and pnpm. Junctions are absolute, so they point into
 * `finalDirectory`, to which the caller will rename `directory`. Yields after each unit of work.
 */
export function* createWindowsLinks(
  links: readonly ArchiveLink[],
  directory: string,
  finalDirectory: string,
  symlink: typeof symlinkSync = symlinkSync,
): Generator<void> {
  const targets = new Map(links.map(({ name, target }) => [name, target]));
  // Find the files before any link exists, so that no lookup can leave the directory.
  const files = new Map<string, string | undefined>();
  for (const { name } of links) {
    files.set(name, findFile(name, targets, directory));
    yield;
  }
  for (const { name, target } of links) {
    const [path, file] = [join(directory, name), files.get(name)];
    try {
      symlink(target, path, file === undefined ? "dir" : "file");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EPERM") throw error;
      if (file === undefined) symlink(resolve(finalDirectory, name, "..", target), path, "junction");
      else linkSync(file, path);
    }
    yield;
  }
}

/** Returns the file of the archive that a link resolves to, if any. */
function findFile(name: string, targets: ReadonlyMap<string, string>, directory: string): string | undefined {
  const remaining = name.split("/");
  let path = "";
  for (let hops = 0; remaining.length > 0;) {
    const next = posix.join(path, remaining.shift() ?? "");
    if (next === "..") return undefined;
    const target = targets.get(next);
    if (target === undefined) path = next;
    else if (++hops > HOPS_MAX || posix.isAbsolute(target) || !isValidWindowsPath(target)) return undefined;
    else remaining.unshift(...target.split("/"));
  }
  const file = join(directory, path);
  return lstatSync(file, { throwIfNoEntry: false })?.isFile() === true ? file : undefined;
}
