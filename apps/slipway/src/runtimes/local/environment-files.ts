/**
 * The files of an environment, which survive its deployments:
 *
 *   data/     known to instances as DATA_DIR. It stays where it is.
 *   volumes/  a folder for each VOLUME of an image, named by its path. They stay, too. `volume-mounts.ts` lists their other folders.
 *   app/      what versions have created in the folder that they run in, while none of them runs
 *   owner     the deployment whose files `app` has, or had last
 *   aside/    files of versions that ran beside the one whose files went on. Nothing deletes them but a person.
 *
 * Created files move by renaming, one after the other, and only while no instance uses either folder. So after a crash between any
 * two steps each file is in exactly one place: the old version's folder, `app`, or the new version's folder. `owner` is written
 * before the first file moves. Whatever version starts next repeats both moves: files that have moved are not there any more, the
 * others follow, and files of one owner are never taken for a conflict.
 */

import { mkdir, rename } from "node:fs/promises";
import { join } from "node:path";

import { entriesOf, findCreated, moveOver, withoutReplaced } from "./created-files.ts";
import { filesWithin, hasFile } from "./files-within.ts";
import { readIfThere, replaceFile, type VersionFolder } from "./version-folder.ts";

const PRIVATE = { recursive: true, mode: 0o700 };

export class EnvironmentFiles {
  readonly path: string;
  /** The folder that instances know as DATA_DIR. */
  readonly data: string;
  readonly #app: string;

  constructor(parent: string, id: string) {
    this.path = join(parent, encodeURIComponent(id));
    this.data = join(this.path, "data");
    this.#app = join(this.path, "app");
  }

  /** Whether there are files in DATA_DIR or a volume, or some that wait for a version that starts alone. */
  async hasAny(): Promise<boolean> {
    // A file can move from a volume to `incoming` and into another volume during the search.
    for (const name of ["data", "volumes", "incoming", "volumes", "app"])
      if (await hasFile(join(this.path, name))) return true;
    return false;
  }

  /** The files and non-empty folders that wait for a version to start, as they do after a restore. */
  async waiting(): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { name } of await entriesOf(this.#app))
      if (await hasFile(join(this.#app, name))) names.push(name);
    return names;
  }

  /** Moves the files into the folder of a version that is about to start. No instance uses files of this environment. */
  async moveInto(version: VersionFolder): Promise<void> {
    await mkdir(this.data, PRIVATE);
    // If it has created files while another version had these, it has to be decided which go on.
    if (this.owner !== version.deployment) await this.moveOutOf(version, () => Promise.resolve(false));
    await this.#belongTo(version);
    const moving = await entriesOf(this.#app);
    const unpacked = version.read();
    if (moving.length === 0 || unpacked === undefined) return;
    const contents = await withoutReplaced(this.#app, version.app, unpacked.contents);
    await version.write({ ...unpacked, contents });
    for (const { name } of moving) await moveOver(join(this.#app, name), join(version.app, name));
  }

  /** Moves what a version has created out of its folder, which no instance uses. If the owner `keepsOwnership`, they are set aside. */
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
        // Node cannot spell every name, and must not keep the next version from starting for that. With any other error, such as a
        // full disk, the files wait here for the next attempt.
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
        isSomethingLeft = true;
      }
    }
    if (isSomethingLeft) await rename(version.app, await this.#aside(version.deployment));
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
      // Two versions ran at the same time. The one that wrote last is the one that visitors used last.
      const own = created.map((path) => join(version.app, path));
      if ((await lastChange([this.#app])) > (await lastChange(own))) return this.#aside(version.deployment);
      await rename(this.#app, await this.#aside(owner ?? "unknown"));
    }
    await this.#belongTo(version);
    return this.#app;
  }

  /** A new name for files that do not go on. */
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

/** Paths in its folder. */
export async function createdBy(version: VersionFolder): Promise<readonly string[]> {
  const unpacked = version.read();
  return unpacked === undefined ? [] : findCreated(version.app, unpacked.contents);
}

/** When the newest of these files was written, ms since the epoch. */
export async function lastChange(paths: readonly string[]): Promise<number> {
  let last = 0;
  for (const path of paths) for await (const { mtimeMs } of filesWithin(path)) last = Math.max(last, mtimeMs);
  return last;
}
