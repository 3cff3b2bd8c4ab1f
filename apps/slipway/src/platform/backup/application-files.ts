/**
 * Snapshots an environment's files in the layout that is used while no version is running (see `persistent-files.ts`).
 * After a restore, the first version to start receives the files. A backup therefore does not need the versions' working
 * directories or their process state.
 */

import { existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { findOwnedProcesses } from "../../processes/orphans.ts";
import { listDir } from "../../runtimes/files/created-files.ts";
import { DeploymentDir } from "../../runtimes/files/deployment-folder.ts";
import { pathsCreatedByApp, PersistentFiles, lastModifiedMs } from "../../runtimes/files/persistent-files.ts";
import { toByteString, BackupSnapshot } from "./snapshot.ts";

/** The replacement character, which appears in a decoded name that is not valid UTF-8. */
const UNDECODED = "\uFFFD";
const ATTEMPTS_MAX = 5;

export interface FileSnapshotRequest {
  readonly dataDirectory: string;
  readonly environment: string;
  /** The live deployment according to the backup's rows. */
  readonly live: string | null;
  readonly scratch: string;
  /** Throws if the snapshot must be aborted. */
  readonly checkAbort: () => void;
}

/** Files that a version has created in its directory, or that are waiting for the next version. */
interface Created {
  readonly by: string;
  readonly root: string;
  readonly paths: readonly string[];
}

/** Snapshots an environment's files. The caller must ensure that none of them is moved during the snapshot. */
export async function snapshotPersistentFiles(requested: FileSnapshotRequest): Promise<BackupSnapshot> {
  const { dataDirectory, environment, scratch, checkAbort } = requested;
  const apps = join(dataDirectory, "apps");
  const versions = (await listDir(apps))
    .map(({ name }) => new DeploymentDir(apps, name))
    .filter((version) => version.read()?.files === environment);
  const pids = (): readonly number[] => versions.flatMap(({ path }) => findOwnedProcesses(path));
  const snapshot = await BackupSnapshot.begin(scratch, { writers: { pids, checkAbort } });
  const files = new PersistentFiles(join(dataDirectory, "files"), environment);
  const location = `files/${basename(files.path)}`;
  // Follow symbolic links, because an administrator may have moved these directories to another disk.
  for (const name of ["data", "volumes", "volume-seeds", "aside"])
    await snapshot.add(toByteString(join(files.path, name)), `${location}/${name}`, stat);
  // "incoming" holds volume files that are in the middle of being moved. Skip incomplete copies of an image's files, which
  // are recreated later.
  for (const { name } of await listDir(join(files.path, "incoming")))
    if (!name.endsWith(".part") || existsSync(join(files.path, "volumes", name)))
      await snapshot.add(toByteString(join(files.path, "incoming", name)), `${location}/incoming/${name}`);

  const all = await findCreated(files, versions);
  const owner = await findFileOwner(all, requested.live);
  const now = Date.now();
  for (const { by, root, paths } of all) {
    const aside = `${location}/aside/${by}.${now}`;
    for (const path of paths.toSorted()) {
      const from = join(root, path);
      if (!path.includes(UNDECODED) || existsSync(from)) {
        await snapshot.add(
          toByteString(from),
          `${by === owner ? `${location}/app` : aside}/${toByteString(path)}`,
        );
        continue;
      }
      // A file whose name is not UTF-8 cannot be handed to another version. Store it under "aside", as a traffic switch
      // would.
      for (const name of await readdir(dirname(from), "latin1").catch(() => [])) {
        if (Buffer.from(name, "latin1").toString() !== basename(path)) continue;
        await snapshot.add(
          join(toByteString(dirname(from)), name),
          join(aside, toByteString(dirname(path)), name),
        );
      }
    }
  }
  return snapshot;
}

async function findCreated(files: PersistentFiles, versions: readonly DeploymentDir[]): Promise<Created[]> {
  const waiting = join(files.path, "app");
  const paths = (await listDir(waiting)).map(({ name }) => name);
  // After a crash during a move, some files are already in the directory of the version that owns them, and the rest are
  // still in `waiting`.
  const all: Created[] = [{ by: files.owner ?? "unknown", root: waiting, paths }];
  for (const version of versions)
    all.push({ by: version.deployment, root: version.app, paths: await listCreated(version) });
  return all.filter((created) => created.paths.length > 0);
}

/** Lists the files that a version has created. Retries, because its program may delete a file during the scan. */
async function listCreated(version: DeploymentDir): Promise<readonly string[]> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await pathsCreatedByApp(version);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT" || attempts === ATTEMPTS_MAX) throw error;
    }
  }
}

/**
 * Returns the version whose files the next version inherits. This is normally the live version. If a traffic switch has
 * since moved the live version's files, it is the version with the most recent writes.
 */
async function findFileOwner(all: readonly Created[], live: string | null): Promise<string | undefined> {
  if (live !== null && all.some(({ by }) => by === live)) return live;
  if (all.length <= 1) return all[0]?.by;
  const changes = await Promise.all(
    all.map(({ root, paths }) => lastModifiedMs(paths.map((path) => join(root, path)))),
  );
  return all[changes.indexOf(Math.max(...changes))]?.by;
}
