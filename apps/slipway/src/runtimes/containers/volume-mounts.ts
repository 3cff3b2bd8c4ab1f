/**
 * Prepares an environment's volumes for a container. The environment's directory contains:
 *
 *   volumes/NAME        the volume
 *   incoming/NAME.part  an incomplete copy of the image's files. The next attempt deletes it.
 *   incoming/NAME       the complete initial contents, moved into the volume entry by entry. The next attempt resumes the move.
 *   volume-seeds/NAME   a record of the image files that populated the volume (`volume-seeds.ts`)
 *   volume-users/NAME   the user for whom the volume's file ownership is set up
 *
 * A container does not start while `incoming/` has an entry for one of its volumes, so it never sees a partly populated
 * volume after a crash. The volume's directory is never replaced, because a running container may have it mounted. Backups
 * include `incoming/`, and user files are never moved during a backup.
 */

import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, lstat, mkdir, open, readlink, realpath, rename, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join, posix } from "node:path";
import { promisify } from "node:util";

import { FALLBACK_USER_ID, type ImageUser } from "../../model/image-user.ts";
import { readIfExists } from "../../secrets/private-files.ts";
import { listDir, hasAnyFile } from "../files/created-files.ts";
import type { PulledImageFs } from "./image-contents.ts";
import {
  CONTAINER_DATA_DIR,
  isNonSymlinkDir,
  isSubpath,
  volumeMetadataPaths,
  VolumeLayout,
} from "./volume-layout.ts";
import { volumeFileDigests, writeVolumeSeedDigests } from "./volume-seeds.ts";

const PRIVATE = { recursive: true, mode: 0o700 };
const DELETE = { recursive: true, force: true };
const run = promisify(execFile);

export interface VolumeMountOptions {
  /** The host directory that is mounted as CONTAINER_DATA_DIR. */
  readonly data: string;
  /** The deployment's directory. */
  readonly version: string;
  readonly declared: readonly string[];
  readonly account: Pick<ImageUser, "uid" | "gid">;
  readonly contents: Pick<PulledImageFs, "copy" | "digestsOf">;
  /** Stops the containers that have this directory mounted. */
  readonly vacate: (folder: string) => Promise<void>;
  /** Runs `move` while no backup is reading the environment's files. */
  readonly withoutBackup: (move: () => Promise<void>) => Promise<void>;
}

/**
 * Prepares the volumes and returns their mounts in the engine's format. The caller must serialize calls for each
 * environment.
 */
export async function mountVolumes(request: VolumeMountOptions): Promise<readonly object[]> {
  const { data, version, declared, account } = request;
  const user = `${account.uid}:${account.gid}`;
  const layout = new VolumeLayout(dirname(data), declared);
  const paths = await layout.mounts();
  const done = join(version, "volumes-given");
  const isFirstStart = !existsSync(done);
  for (const path of paths) {
    const folder = layout.volumeFolder(path);
    const { incoming, userFile, seedFile } = volumeMetadataPaths(folder);
    for (const each of [folder, ...[incoming, userFile, seedFile].map(dirname)]) await mkdir(each, PRIVATE);
    if (!existsSync(incoming) && !(await hasAnyFile(`${folder}/.`))) {
      const inParent = await layout.filesInParent(path);
      if (inParent !== undefined) {
        // Stop the live version first, so that its files are not moved while it is using them. When the live version
        // restarts, it waits for this call to finish and then mounts the new volume too.
        await request.vacate(layout.volumeFolder((await layout.parentVolume(path)) ?? path));
        await request.withoutBackup(() => takeFromParent(inParent, folder));
      } else if (isFirstStart && (await listDir(folder)).length === 0)
        await copyFromImage(request, path, folder, paths);
    }
    if (existsSync(incoming)) await request.withoutBackup(() => moveIn(incoming, folder));
    // Another version may have run as a different user, and backups do not preserve ownership.
    if (readIfExists(userFile)?.toString() === user && (await stat(folder)).uid === account.uid) continue;
    await rm(userFile, DELETE);
    await chown("-fhR", user, folder);
    await writeFile(userFile, user);
  }
  if (isFirstStart || (await stat(data)).uid !== account.uid) await chown("-fhR", user, data);
  await writeFile(done, "");
  const folders = [...paths.map((path) => [path, layout.volumeFolder(path)]), [CONTAINER_DATA_DIR, data]];
  return folders.map(([Target, Source]) => ({ Type: "bind", Source, Target }));
}

async function copyFromImage(
  { contents, account }: VolumeMountOptions,
  path: string,
  folder: string,
  mounts: readonly string[],
): Promise<void> {
  const { incoming, userFile, seedFile } = volumeMetadataPaths(folder);
  const part = `${incoming}.part`;
  await rm(part, DELETE);
  await mkdir(part, PRIVATE);
  await contents.copy(path, part);
  await writeVolumeSeedDigests(seedFile, volumeFileDigests(await contents.digestsOf(path), path, mounts));
  // These files belong to the nested volumes.
  for (const nested of mounts.filter((each) => isSubpath(path, each))) {
    const copy = join(await realpath(part), posix.relative(path, nested));
    if (await isNonSymlinkDir(copy)) await rm(copy, DELETE);
  }
  if (await hasAnyFile(part)) await run("sync", ["-f", part]).catch(() => run("sync"));
  const user = `${account.uid}:${account.gid}`;
  // Keep the image's file ownership, unless the program was meant to run as root and runs as the substitute user instead.
  // Such a program expects to be able to write everywhere.
  if (account.uid === FALLBACK_USER_ID) await rm(userFile, DELETE);
  else {
    await chown("-fh", user, folder);
    await writeFile(userFile, user);
  }
  await rename(part, incoming);
}

/** Renames through an open directory handle, so that a running container cannot redirect the move with a symlink. */
async function takeFromParent(source: string, folder: string): Promise<void> {
  const { incoming, userFile, seedFile } = volumeMetadataPaths(folder);
  for (const file of [userFile, seedFile]) await rm(file, DELETE);
  if (process.platform !== "linux") return rename(source, incoming);
  await using parent = await open(dirname(source));
  const opened = `/proc/self/fd/${parent.fd}`;
  if ((await readlink(opened)) !== dirname(source))
    throw new Error(`${source} was moved while it was in use`);
  await rename(join(opened, basename(source)), incoming);
}

async function moveIn(incoming: string, folder: string): Promise<void> {
  const stats = await lstat(incoming);
  if (stats.isDirectory()) {
    for (const { name } of await listDir(incoming)) {
      const target = join(folder, name);
      // Directories are not merged, because a running container could redirect the merge with a symlink.
      if (await lstat(target).catch(() => undefined))
        await rename(target, `${incoming}.replaced-${randomUUID()}`);
      await rename(join(incoming, name), target);
    }
    await chmod(folder, stats.mode | PRIVATE.mode);
  }
  await rm(incoming, DELETE);
}

/**
 * Changes ownership with chown(1). Unlike a path-based walk in Node, chown(1) cannot be redirected by symlinks that a
 * running container creates. The "/." suffix makes it follow `folder` itself if an administrator has made that a symlink.
 */
async function chown(options: string, user: string, folder: string): Promise<void> {
  if (process.getuid?.() !== 0) return;
  await run("chown", [options, user, `${folder}/.`]).catch(() => undefined); // A running version may delete a file concurrently.
}
