/**
 * Decides which of an environment's stored volumes are mounted for an image. Each volume is a directory in `volumes/`, named
 * after its path in the container. A file keeps its path in the container when a VOLUME moves to a parent or child
 * directory.
 */

import { lstat, realpath } from "node:fs/promises";
import { basename, dirname, join, posix } from "node:path";
import { unescape } from "node:querystring";

import { listDir, hasAnyFile } from "../files/created-files.ts";

/** The path of CONTAINER_DATA_DIR in a container, chosen so that it does not collide with an image's files. */
export const CONTAINER_DATA_DIR = "/slipway/data";

export class VolumeLayout {
  readonly #folder: string;
  readonly #declared: readonly string[];

  /** `files` is the environment's directory. `declared` lists the image's volume paths, which need not be normalized. */
  constructor(files: string, declared: readonly string[]) {
    this.#folder = join(files, "volumes");
    this.#declared = [...new Set(declared.map((path) => posix.resolve("/", path)))].filter(
      (path) => path !== CONTAINER_DATA_DIR,
    );
  }

  volumeFolder(path: string): string {
    return join(this.#folder, encodeURIComponent(path));
  }

  /**
   * Returns the paths to mount, children first. These are the declared volumes and the stored volumes nested inside them. A
   * nested volume is omitted if mounting it would hide files of its parent volume.
   */
  async mounts(): Promise<readonly string[]> {
    const paths = [...this.#declared];
    for (const path of (await this.#stored()).toReversed()) {
      const parent = findParent(paths, path);
      if (paths.includes(path) || parent === undefined) continue;
      const folder = this.volumeFolder(path);
      // After a crash, all of the volume's files may still be in `incoming/`.
      if (!(await hasAnyFile(folder)) && !(await hasAnyFile(volumeMetadataPaths(folder).incoming))) continue;
      if ((await this.#folderInParent(parent, path)) === undefined) paths.push(path);
    }
    return paths.toSorted(childrenFirst);
  }

  /** Returns the path of the closest stored volume that contains `path`. */
  async parentVolume(path: string): Promise<string | undefined> {
    return findParent(await this.#stored(), path);
  }

  /** Returns the directory in a stored parent volume that holds files for `path`, if there is one. */
  async filesInParent(path: string): Promise<string | undefined> {
    const parent = await this.parentVolume(path);
    return parent === undefined ? undefined : this.#folderInParent(parent, path);
  }

  /** Returns the mounted volumes that have files, and of which an image with the `declared` volumes would mount no part. */
  async removedBy(declared: readonly string[]): Promise<readonly string[]> {
    const next = declared.map((path) => posix.resolve("/", path));
    const removed: string[] = [];
    for (const path of await this.mounts()) {
      if (next.some((each) => each === path || isSubpath(each, path) || isSubpath(path, each))) continue;
      if (await hasAnyFile(`${this.volumeFolder(path)}/.`)) removed.push(path);
    }
    return removed;
  }

  /** Returns one warning for each directory with files that the image will not see. */
  async warnings(): Promise<readonly string[]> {
    const mounts = await this.mounts();
    const warnings: string[] = [];
    const warn = (path: string, folder: string): void =>
      void warnings.push(
        `This version does not see the files that an earlier version stored in the volume ${path}. ` +
          `They remain in ${folder} until you move or delete them.`,
      );
    for (const path of await this.#stored()) {
      const folder = this.volumeFolder(path);
      const isMounted = mounts.includes(path);
      if (!isMounted && (await hasFileOutside(folder, path, mounts))) warn(path, folder);
      const hidden = isMounted && (await hasAnyFile(folder)) ? await this.filesInParent(path) : undefined;
      if (hidden !== undefined) warn(path, hidden);
    }
    return warnings;
  }

  /** Returns the paths of the stored volumes, children first. */
  async #stored(): Promise<readonly string[]> {
    const names = (await listDir(this.#folder)).map(({ name }) => name);
    // An administrator may have added other directories.
    const paths = names.flatMap((name) => (name.startsWith("%2F") ? [unescape(name)] : []));
    return paths.toSorted(childrenFirst);
  }

  /**
   * Returns the directory in the parent volume that holds the files for `path`, if there is one. Ignores a path that passes
   * through a symlink, because containers control a volume's contents.
   */
  async #folderInParent(parent: string, path: string): Promise<string | undefined> {
    const root = await realpath(this.volumeFolder(parent)).catch(() => undefined);
    if (root === undefined) return undefined;
    const folder = join(root, posix.relative(parent, path));
    return (await isNonSymlinkDir(folder)) && (await hasAnyFile(folder)) ? folder : undefined;
  }
}

/** Returns the auxiliary paths of a volume's directory. See `volume-mounts.ts` for their purpose. */
export function volumeMetadataPaths(
  folder: string,
): Readonly<Record<"incoming" | "userFile" | "seedFile", string>> {
  const location = (kind: string): string => join(dirname(dirname(folder)), kind, basename(folder));
  return {
    incoming: location("incoming"),
    userFile: location("volume-users"),
    seedFile: location("volume-seeds"),
  };
}

/** Returns true if the absolute path is a directory and none of its components is a symlink. */
export async function isNonSymlinkDir(path: string): Promise<boolean> {
  return (await realpath(path).catch(() => undefined)) === path && (await lstat(path)).isDirectory();
}

export function isSubpath(parent: string, path: string): boolean {
  return path !== parent && path.startsWith(posix.join(parent, "/"));
}

function childrenFirst(one: string, other: string): number {
  return other.length - one.length;
}

function findParent(paths: readonly string[], path: string): string | undefined {
  return paths.toSorted(childrenFirst).find((each) => isSubpath(each, path));
}

/**
 * Returns whether `folder`, which a container saw at `path`, has any files outside `mounts`. Files under `mounts` are
 * ignored, because they move into those volumes.
 */
async function hasFileOutside(folder: string, path: string, mounts: readonly string[]): Promise<boolean> {
  if (mounts.includes(path)) return false;
  if (!mounts.some((mount) => isSubpath(path, mount))) return hasAnyFile(folder);
  for (const entry of await listDir(folder)) {
    if (!entry.isDirectory()) return true;
    if (await hasFileOutside(join(folder, entry.name), posix.join(path, entry.name), mounts)) return true;
  }
  return false;
}
