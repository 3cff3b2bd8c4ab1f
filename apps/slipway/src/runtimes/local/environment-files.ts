/**
 * Manages an environment's files, which persist across its deployments:
 *
 *   data/     the instances' DATA_DIR. It never moves.
 *   volumes/  one directory per VOLUME of an image, named after its path. These never move either. See also `volume-mounts.ts`.
 *   app/      files that versions created in their working directory, kept here while no version is running
 *   owner     the deployment whose files `app` holds, or last held
 *   aside/    files of versions that ran alongside the one whose files were kept. They are only ever deleted manually.
 *
 * Created files are moved one rename at a time, and only while no instance uses either directory. After a crash at any
 * point, each file is therefore in exactly one place: the old version's directory, `app`, or the new version's directory.
 * `owner` is written before the first file moves. The next version to start repeats both moves, which skips the files that
 * have already moved and moves the rest. Files of the same owner are never treated as a conflict.
 */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";

import { renameWithRetry } from "../../storage/rename-with-retry.ts";
import { entriesOf, findCreated, moveOver, withoutReplaced } from "./created-files.ts";
import { filesWithin, hasFile } from "./files-within.ts";
import { readIfThere, replaceFile, type VersionFolder } from "./version-folder.ts";

const PRIVATE = { recursive: true, mode: 0o700 };

export class EnvironmentFiles {
  readonly path: string;
  /** The directory that instances see as DATA_DIR. */
  readonly data: string;
  readonly #app: string;

  constructor(parent: string, id: string) {
    this.path = join(parent, encodeURIComponent(id));
    this.data = join(this.path, "data");
    this.#app = join(this.path, "app");
  }

  /** Returns true if there are files in DATA_DIR, in a volume, or waiting in `app/` for the next version. */
  async hasAny(): Promise<boolean> {
    // Check "volumes" twice, because a file can move from one volume to another through `incoming` during the search.
    for (const name of ["data", "volumes", "incoming", "volumes", "app"])
      if (await hasFile(join(this.path, name))) return true;
    return false;
  }

  /** Returns the files and non-empty directories that are waiting for a version to start, for example after a restore. */
  async waiting(): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { name } of await entriesOf(this.#app))
      if (await hasFile(join(this.#app, name))) names.push(name);
    return names;
  }

  /**
   * Moves the files into the directory of a version that is about to start. No instance may be using this environment's
   * files.
   */
  async moveInto(version: VersionFolder): Promise<void> {
    await mkdir(this.data, PRIVATE);
    // If the version created files while another version was the owner, decide which set to keep.
    if (this.owner !== version.deployment) await this.moveOutOf(version, () => Promise.resolve(false));
    await this.#belongTo(version);
    const moving = await entriesOf(this.#app);
    const unpacked = version.read();
    if (moving.length === 0 || unpacked === undefined) return;
    const contents = await withoutReplaced(this.#app, version.app, unpacked.contents);
    await version.write({ ...unpacked, contents });
    for (const { name } of moving) await moveOver(join(this.#app, name), join(version.app, name));
  }

  /**
   * Moves the files that a version has created out of its directory. No instance may be using that directory. If
   * `keepsOwnership` returns true for the current owner, the files go to `aside/` instead of `app/`.
   */
  async moveOutOf(
    version: VersionFolder,
    keepsOwnership: (owner: string) => Promise<boolean>,
  ): Promise<void> {
    const created = await createdBy(version);
    if (created.length === 0) return;
    const place = await this.#placeFor(version, created, keepsOwnership);
    let isSomethingLeft = false;
    for (const path of created) {
      try {
        await moveOver(join(version.app, path), join(place, path));
      } catch (error) {
        // Node cannot address a file whose name is not valid UTF-8, and that must not block the next version. After any
        // other error, such as a full disk, the files stay here until the next attempt.
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
        isSomethingLeft = true;
      }
    }
    if (isSomethingLeft) await renameWithRetry(version.app, await this.#aside(version.deployment));
  }

  async #placeFor(
    version: VersionFolder,
    created: readonly string[],
    keepsOwnership: (owner: string) => Promise<boolean>,
  ): Promise<string> {
    const owner = this.owner;
    if (owner === version.deployment) return this.#app;
    if (owner !== undefined && (await keepsOwnership(owner))) return this.#aside(version.deployment);
    if (await hasFile(this.#app)) {
      // Two versions ran concurrently. Keep the files of the one that wrote last, because it served users last.
      const own = created.map((path) => join(version.app, path));
      if ((await lastChange([this.#app])) > (await lastChange(own))) return this.#aside(version.deployment);
      await renameWithRetry(this.#app, await this.#aside(owner ?? "unknown"));
    }
    await this.#belongTo(version);
    return this.#app;
  }

  /** Returns a new path in `aside/` for files that are not carried over. */
  async #aside(deployment: string): Promise<string> {
    const folder = join(this.path, "aside");
    await mkdir(folder, PRIVATE);
    return join(folder, `${deployment}.${Date.now()}`);
  }

  get owner(): string | undefined {
    return readIfThere(join(this.path, "owner"));
  }

  async #belongTo({ deployment }: VersionFolder): Promise<void> {
    if (this.owner === deployment) return;
    await mkdir(this.path, PRIVATE);
    await replaceFile(join(this.path, "owner"), deployment);
  }
}

/** Returns the paths that a version has created, relative to its directory. */
export async function createdBy(version: VersionFolder): Promise<readonly string[]> {
  const unpacked = version.read();
  return unpacked === undefined ? [] : findCreated(version.app, unpacked.contents);
}

/** Returns the latest modification time of these files, in epoch milliseconds. */
export async function lastChange(paths: readonly string[]): Promise<number> {
  let last = 0;
  for (const path of paths) for await (const { mtimeMs } of filesWithin(path)) last = Math.max(last, mtimeMs);
  return last;
}
