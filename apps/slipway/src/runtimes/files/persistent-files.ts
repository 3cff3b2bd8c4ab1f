/**
 * Manages an environment's files, which persist across its deployments:
 *
 *   data/     the instances' DATA_DIR. It never moves.
 *   volumes/  one directory per VOLUME of an image, named after its path. These never move either. See also `volume-mounts.ts`.
 *   app/      files that versions created in their working directory, kept here while no version is running
 *   owner     the deployment whose files `app` holds, or last held
 *   aside/    files that could not be passed on. They are reported, and only ever deleted manually.
 *
 * Versions that run concurrently each create their own set of files. Two sets are combined if no path is in both. Otherwise the
 * live version's set is kept, and the whole other set goes to `aside/`, because the files of one set may depend on each other.
 *
 * Crash safety: files are moved one rename at a time, so each file is always in a version's directory, `app` or `aside`. A move
 * out of a version is recorded in that version's directory before the first rename, and `finishMove` completes it before the
 * next decision. A crash therefore never splits a set. `owner` is written before files move into a starting version, and the
 * next version to start moves the rest.
 */

import { existsSync, readdirSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";

import type { OrphanedAppFiles } from "../../model/interfaces/region.ts";
import { readIfExists } from "../../secrets/private-files.ts";
import { renameWithRetry } from "../../storage/rename-with-retry.ts";
import { findDirMergeConflicts, moveWithoutReplacing } from "./combine-files.ts";
import {
  listDir,
  findFileChanges,
  movePath,
  planAppFileHandover,
  walkFiles,
  hasAnyFile,
  type AppWrittenFiles,
} from "./created-files.ts";
import { writeAtomic, type PendingFileMove, type DeploymentDir } from "./deployment-folder.ts";

const PRIVATE = { recursive: true, mode: 0o700 };
const DELETE = { recursive: true, force: true };
const APP = "app";
const ASIDE = "aside";

export class PersistentFiles {
  readonly path: string;
  /** The directory that instances see as DATA_DIR. */
  readonly data: string;
  readonly #app: string;

  constructor(parent: string, id: string) {
    this.path = join(parent, encodeURIComponent(id));
    this.data = join(this.path, "data");
    this.#app = join(this.path, APP);
  }

  /** Returns true if there are files in DATA_DIR, in a volume, or waiting in `app/` for the next version. */
  async hasAny(): Promise<boolean> {
    // Check "volumes" twice, because a file can move from one volume to another through `incoming` during the search.
    for (const name of ["data", "volumes", "incoming", "volumes", "app"])
      if (await hasAnyFile(join(this.path, name))) return true;
    return false;
  }

  /** Returns the files and non-empty directories that are waiting for a version to start, for example after a restore. */
  async waiting(): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { name } of await listDir(this.#app))
      if (await hasAnyFile(join(this.#app, name))) names.push(name);
    return names;
  }

  /** Lists the sets of files in `aside/`, oldest first. */
  setAside(): readonly OrphanedAppFiles[] {
    const folder = join(this.path, ASIDE);
    if (!existsSync(folder)) return [];
    return readdirSync(folder)
      .flatMap((name) => {
        const [, deployment, at] = /^(.+)\.(\d+)$/.exec(name) ?? [];
        return deployment === undefined
          ? []
          : [{ deployment, at: Number(at), directory: join(folder, name) }];
      })
      .toSorted((one, other) => one.at - other.at);
  }

  /**
   * Moves the waiting files into the directory of a version that is about to start. No instance may be using that directory.
   * `live` is the environment's live deployment, if it is known.
   */
  async moveInto(version: DeploymentDir, live: string | undefined): Promise<void> {
    await mkdir(this.data, PRIVATE);
    if ((await listDir(this.#app)).length > 0) {
      const created = await pathsCreatedByApp(version);
      if (!(await this.#resolveConflict(version, created, live))) await this.#moveAside(version, created);
    }
    version.markHoldsData();
    await this.#setOwner(version);
    const moving = await listDir(this.#app);
    const unpacked = version.read();
    if (moving.length === 0 || unpacked === undefined) return;
    const { replaced, contents } = await planAppFileHandover(this.#app, unpacked.contents);
    const { modified } = await findRuntimeFileChanges(version);
    await this.#moveAside(
      version,
      modified.filter((path) => !contents.has(path)),
    );
    // Delete before writing the contents. After a crash, an unlisted artifact file would otherwise count as data.
    for (const path of replaced) await rm(join(version.app, path), DELETE);
    await version.write({ ...unpacked, contents });
    for (const { name } of moving) await movePath(join(this.#app, name), join(version.app, name));
  }

  /** Adds the waiting files to the directory of the running live version, or sets them aside if a path is taken. */
  async deliverTo(live: DeploymentDir): Promise<void> {
    const names = (await listDir(this.#app)).map(({ name }) => name).toSorted();
    const unpacked = live.read();
    // If the live version is the owner, its start was interrupted, and the next attempt moves the files.
    if (names.length === 0 || unpacked === undefined || this.owner === live.deployment) return;
    const { replaced, contents } = await planAppFileHandover(this.#app, unpacked.contents);
    let isMoved =
      replaced.length === 0 && (await findDirMergeConflicts(this.#app, live.app, names)).length === 0;
    if (isMoved) await live.write({ ...unpacked, contents });
    for (const name of names)
      isMoved &&= await moveWithoutReplacing(join(this.#app, name), join(live.app, name));
    if (!isMoved) await this.#setWaitingAside();
    await this.#setOwner(live);
  }

  /**
   * Saves everything that a version has written, so that its directory can be deleted. No instance may be using that
   * directory. The created files are passed on only if `isPassedOn` is true.
   */
  async moveOutOf(version: DeploymentDir, isPassedOn: boolean, live: string | undefined): Promise<void> {
    const { created, modified } = await findRuntimeFileChanges(version);
    const isRetained =
      isPassedOn && created.length > 0 && (await this.#resolveConflict(version, created, live));
    if (isRetained) {
      if (version.deployment === live || !(await hasAnyFile(this.#app))) await this.#setOwner(version);
      await this.#move(version, { paths: created, to: APP });
    }
    await this.#moveAside(version, isRetained ? modified : [...created, ...modified]);
    // Node cannot address a file whose name is not valid UTF-8, and that must not block the next version.
    // Only the original paths count, because a log can look like data once the shipped files next to it have moved.
    const left = new Set(await pathsCreatedByApp(version));
    if (created.some((path) => left.has(path)))
      await renameWithRetry(version.app, join(this.path, await this.#newAside(version.deployment)));
  }

  /** Completes a move out of the version's directory that a crash or a full disk has interrupted. */
  async finishMove(version: DeploymentDir): Promise<void> {
    const move = version.pendingMove;
    if (move === undefined) return;
    for (const path of move.paths) {
      await movePath(join(version.app, path), join(this.path, move.to, path)).catch((error: unknown) => {
        // The file has already moved, or its name is not valid UTF-8.
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      });
    }
    await version.recordMove(undefined);
  }

  /**
   * Resolves a conflict between a version's files and the waiting files. Returns false if the version's files must be set
   * aside. Otherwise the two sets can be combined, if necessary because the waiting files have been set aside.
   */
  async #resolveConflict(
    version: DeploymentDir,
    created: readonly string[],
    live: string | undefined,
  ): Promise<boolean> {
    if ((await findDirMergeConflicts(version.app, this.#app, created)).length === 0) return true;
    // If the version is the owner, it has not run since the waiting files began to move in.
    if (this.owner === version.deployment) return false;
    if (version.deployment !== live) {
      if ((live !== undefined && this.owner === live) || !version.hasBeenLive) return false;
      // Neither set belongs to the live version. Keep the one that was written last.
      const own = created.map((path) => join(version.app, path));
      if ((await lastModifiedMs([this.#app])) > (await lastModifiedMs(own))) return false;
    }
    await this.#setWaitingAside();
    return true;
  }

  async #move(version: DeploymentDir, move: PendingFileMove): Promise<void> {
    await version.recordMove(move);
    await this.finishMove(version);
  }

  /** Directories without files are not worth reporting, so they are deleted if the set has nothing else. */
  async #moveAside(version: DeploymentDir, paths: readonly string[]): Promise<void> {
    for (const path of paths) {
      if (await hasAnyFile(join(version.app, path)))
        return this.#move(version, { paths, to: await this.#newAside(version.deployment) });
    }
    for (const path of paths) await rm(join(version.app, path), DELETE);
  }

  async #setWaitingAside(): Promise<void> {
    if (!(await hasAnyFile(this.#app))) return rm(this.#app, DELETE);
    await renameWithRetry(this.#app, join(this.path, await this.#newAside(this.owner ?? "unknown")));
  }

  /** Returns an unused path in `aside/`, relative to the environment's directory. */
  async #newAside(deployment: string): Promise<string> {
    await mkdir(join(this.path, ASIDE), PRIVATE);
    for (let at = Date.now(); ; at++) {
      const path = join(ASIDE, `${deployment}.${at}`);
      if (!existsSync(join(this.path, path))) return path;
    }
  }

  get owner(): string | undefined {
    return readIfExists(join(this.path, "owner"))?.toString();
  }

  async #setOwner({ deployment }: DeploymentDir): Promise<void> {
    if (this.owner === deployment) return;
    await mkdir(this.path, PRIVATE);
    await writeAtomic(join(this.path, "owner"), deployment);
  }
}

export async function findRuntimeFileChanges(version: DeploymentDir): Promise<AppWrittenFiles> {
  const unpacked = version.read();
  return unpacked === undefined
    ? { created: [], modified: [] }
    : findFileChanges(version.app, unpacked.contents);
}

/** Returns the paths that a version has created, relative to its directory. */
export async function pathsCreatedByApp(version: DeploymentDir): Promise<readonly string[]> {
  return (await findRuntimeFileChanges(version)).created;
}

/** Returns the latest modification time of these files, in epoch milliseconds. */
export async function lastModifiedMs(paths: readonly string[]): Promise<number> {
  let last = 0;
  for (const path of paths) for await (const { mtimeMs } of walkFiles(path)) last = Math.max(last, mtimeMs);
  return last;
}
