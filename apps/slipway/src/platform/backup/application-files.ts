/**
 * Sets the files of an environment aside, in the places that they have while no version runs (`environment-files.ts`). So the first
 * version that starts after a restore gets them, and the folders that versions run in, with what is known about their processes,
 * need not be in a backup.
 */

import { existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { findAllWithin } from "../../processes/leftovers.ts";
import { entriesOf } from "../../runtimes/local/created-files.ts";
import { createdBy, EnvironmentFiles, lastChange } from "../../runtimes/local/environment-files.ts";
import { VersionFolder } from "../../runtimes/local/version-folder.ts";
import { bytesOf, Snapshot } from "./snapshot.ts";

/** What a name that is not UTF-8 has after decoding. */
const UNDECODED = "\uFFFD";
const LOOKS_MAX = 5;

export interface FilesWanted {
  readonly dataDirectory: string;
  readonly environment: string;
  /** The deployment that is live in the rows of the backup. */
  readonly live: string | null;
  /** Where snapshots are kept. */
  readonly scratch: string;
  /** Throws if the snapshot has to be given up. */
  readonly goOn: () => void;
}

/** What a version has created in its folder, or what waits for the next one. */
interface Created {
  readonly by: string;
  readonly root: string;
  readonly paths: readonly string[];
}

/** No file of the environment may move meanwhile. */
export async function snapshotFiles(wanted: FilesWanted): Promise<Snapshot> {
  const { dataDirectory, environment, scratch, goOn } = wanted;
  const apps = join(dataDirectory, "apps");
  const versions = (await entriesOf(apps))
    .map(({ name }) => new VersionFolder(apps, name))
    .filter((version) => version.read()?.files === environment);
  const pids = (): readonly number[] => versions.flatMap(({ path }) => findAllWithin(path));
  const snapshot = await Snapshot.begin(scratch, { writers: { pids, goOn } });
  const files = new EnvironmentFiles(join(dataDirectory, "files"), environment);
  const place = `files/${basename(files.path)}`;
  // An administrator may have put a link to another disk there.
  for (const name of ["data", "volumes", "volume-seeds", "aside"])
    await snapshot.add(bytesOf(join(files.path, name)), `${place}/${name}`, stat);
  // These are the files of a volume between two moves. An incomplete copy of an image's files is made again.
  for (const { name } of await entriesOf(join(files.path, "incoming")))
    if (!name.endsWith(".part") || existsSync(join(files.path, "volumes", name)))
      await snapshot.add(bytesOf(join(files.path, "incoming", name)), `${place}/incoming/${name}`);

  const all = await createdIn(files, versions);
  const heir = await heirAmong(all, wanted.live);
  const now = Date.now();
  for (const { by, root, paths } of all) {
    const aside = `${place}/aside/${by}.${now}`;
    for (const path of paths.toSorted()) {
      const from = join(root, path);
      if (!path.includes(UNDECODED) || existsSync(from)) {
        await snapshot.add(bytesOf(from), `${by === heir ? `${place}/app` : aside}/${bytesOf(path)}`);
        continue;
      }
      // It cannot move to another version, so it is where a switch would put it.
      for (const name of await readdir(dirname(from), "latin1").catch(() => [])) {
        if (Buffer.from(name, "latin1").toString() !== basename(path)) continue;
        await snapshot.add(join(bytesOf(dirname(from)), name), join(aside, bytesOf(dirname(path)), name));
      }
    }
  }
  return snapshot;
}

async function createdIn(files: EnvironmentFiles, versions: readonly VersionFolder[]): Promise<Created[]> {
  const waiting = join(files.path, "app");
  const paths = (await entriesOf(waiting)).map(({ name }) => name);
  // After a crash in the middle of a move, the owner has some of its files, and the others wait.
  const all: Created[] = [{ by: files.owner ?? "unknown", root: waiting, paths }];
  for (const version of versions)
    all.push({ by: version.deployment, root: version.app, paths: await lookInto(version) });
  return all.filter((created) => created.paths.length > 0);
}

/** Its program may delete a file during the look. */
async function lookInto(version: VersionFolder): Promise<readonly string[]> {
  for (let looks = 1; ; looks++) {
    try {
      return await createdBy(version);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT" || looks === LOOKS_MAX) throw error;
    }
  }
}

/** Whose files go on: those of the live version. It has none if a switch has come since; then those that were written last. */
async function heirAmong(all: readonly Created[], live: string | null): Promise<string | undefined> {
  if (live !== null && all.some(({ by }) => by === live)) return live;
  if (all.length <= 1) return all[0]?.by;
  const changes = await Promise.all(
    all.map(({ root, paths }) => lastChange(paths.map((path) => join(root, path)))),
  );
  return all[changes.indexOf(Math.max(...changes))]?.by;
}
