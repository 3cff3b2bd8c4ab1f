/**
 * Creates a backup. Snapshots the rows and the engine at the same instant, then the files. docs/internals/decisions/slipway-storage.md#a-backup-is-a-crash-consistent-snapshot
 * explains why work resumes correctly from that state.
 */

import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { PackedBackup } from "@holdfast/server";

import { SlipwayDb, openSqliteDialect, type DbReader } from "../../database/database.ts";
import { BASE_DATA_FORMAT, migrationsOfFormat } from "../../database/migrations.ts";
import { imagesInUse } from "../../database/pushed-images.ts";
import { environmentsWithProject } from "../../database/queries.ts";
import { readPassiveStatus, readRestoreWindowMs } from "../../database/restore-records.ts";
import { ImageStore } from "../../images/image-store.ts";
import { isFinalDeployStatus } from "../../model/deployment-status.ts";
import type { BlobStore } from "../../model/interfaces/blobs.ts";
import { parseRunPlan } from "../../model/run-plan.ts";
import type { AppDirManager } from "../../runtimes/files/app-folders.ts";
import { hasUsedBucket } from "../../storage/bucket-prefixes.ts";
import { FolderBlobStore } from "../../storage/folder-blob-store.ts";
import { USTAR_BLOCK_BYTES, tarPaddedSize } from "../../storage/tar-header.ts";
import { importHolderFiles } from "../../storage/tree-holders.ts";
import { BackupError } from "../backup-error.ts";
import { SLIPWAY_DB } from "../database/database-location.ts";
import { snapshotPersistentFiles } from "./application-files.ts";
import { BACKUP_FORMAT, type BackupEntry, type BackupManifest, packSlipwayBackup } from "./backup-file.ts";
import { toByteString, BackupSnapshot } from "./snapshot.ts";

/** The file name of the Holdfast engine's backup. */
export const ENGINE_BACKUP_FILE = "engine.tar";
/**
 * The number of times that a starting version may interrupt its environment's snapshot. After that, the version must wait
 * for the snapshot to finish.
 */
const YIELDS_MAX = 20;
const GIT_ATTEMPTS_MAX = 3;
const GIT_LOCKS = /\.lock$|\/gc\.pid$/;

/** The Slipway to back up, either running or stopped. */
export interface SlipwayBackupSource {
  readonly dataDirectory: string;
  readonly blobs: BlobStore;
  /** Set for replicas, which have no such file: the contents of `secrets.key`. */
  readonly keyReference?: string | undefined;
  /** Replaces the stored setting of the last start. */
  readonly restoreWindowMs?: number | undefined;
  /** Writes the files `SLIPWAY_DB` and `ENGINE_BACKUP_FILE` to `scratch`, as of the same instant. */
  readonly cut: (scratch: string) => Promise<void>;
  readonly whileInPlace: AppDirManager["whileInPlace"];
  readonly signal?: AbortSignal;
}

export interface SlipwayBackup extends PackedBackup {
  readonly contents: AsyncGenerator<Uint8Array, void, undefined>;
  /** The environments that have a live version in the backup. */
  readonly served: readonly string[];
  /** The files that Slipway was not allowed to read. */
  readonly lacks: readonly string[];
}

/**
 * Creates a backup. Resolves once all snapshots have been taken. After that, changes to Slipway's data no longer affect the
 * backup's contents.
 */
export async function makeBackup(source: SlipwayBackupSource): Promise<SlipwayBackup> {
  const { dataDirectory, keyReference } = source;
  await using stack = new AsyncDisposableStack();
  // Slipway empties this directory on every start.
  await mkdir(join(dataDirectory, "work"), { recursive: true });
  const scratch = await mkdtemp(join(dataDirectory, "work", "backup-"));
  stack.defer(() => rm(scratch, { recursive: true, force: true }));
  const time = new Date();
  await source.cut(scratch);
  // A replica's data directory is a cache that may be stale, so none of its files belong in the backup.
  const files = keyReference === undefined ? source : { ...source, dataDirectory: scratch };
  if (keyReference !== undefined)
    await writeFile(join(scratch, "secrets.key"), keyReference, { mode: 0o600 });
  const rows = await readRows(join(scratch, SLIPWAY_DB), files.dataDirectory);
  if (rows.isPassive)
    throw new BackupError(
      "backup_failed",
      "No backup was created: the data is passive, and has not changed since it was restored.\nUse the backup that you restored, or start Slipway and run: slipway activate",
    );
  const restoreWindowMs = source.restoreWindowMs ?? rows.restoreWindowMs;

  const parts = await snapshotOwn(files, scratch, rows);
  for (const { id, liveId } of rows.environments)
    parts.push(await snapshotEnvironment(files, scratch, id, liveId));
  for (const { name } of rows.projects)
    parts.push(await snapshotRepository(files.dataDirectory, scratch, name));

  const manifest: BackupManifest = {
    format: BACKUP_FORMAT,
    time: time.toISOString(),
    schema: rows.migrations,
    dataDirectory,
    bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0),
    projects: rows.projects.map(({ name, dueAt }) => (dueAt === null ? { name } : { name, dueAt })),
    lacks: parts.flatMap(({ lacks }) => lacks),
    ...(restoreWindowMs !== undefined && { restoreWindowMs }),
  };
  async function* entries(): AsyncGenerator<BackupEntry> {
    for (const part of parts) yield* part.entries();
  }
  const retained = stack.move();
  return {
    bytes: manifest.bytes,
    contents: packSlipwayBackup(manifest, entries()),
    served: rows.served,
    lacks: manifest.lacks,
    [Symbol.asyncDispose]: () => retained.disposeAsync(),
  };
}

/** Returns the environments that have a live version and whose project is not being purged. */
export async function readLiveEnvironmentIds(reader: DbReader): Promise<readonly string[]> {
  const rows = await environmentsWithProject(reader)
    .leftJoin("deletion", "deletion.id", "project.deletionId")
    .select(["environment.id", "deletion.state"])
    .where("environment.liveId", "is not", null)
    .execute();
  return rows.filter(({ state }) => state !== "purging").map(({ id }) => id);
}

type Rows = Awaited<ReturnType<typeof readRows>>;

/** Reads the rows that the backup needs. Adds no migration that would keep release 0.6.0 from restoring the copied database. */
async function readRows(path: string, dataDirectory: string) {
  const migrations = migrationsOfFormat(BASE_DATA_FORMAT);
  await using database = await SlipwayDb.open(openSqliteDialect(path), { migrations });
  await importHolderFiles(join(dataDirectory, "store"), database);
  const { read } = database;
  return {
    migrations: database.migrations,
    restoreWindowMs: await readRestoreWindowMs(read),
    isPassive: (await readPassiveStatus(read)) !== undefined,
    holders: await read.selectFrom("treeHolder").selectAll().execute(),
    projects: await read
      .selectFrom("project")
      .leftJoin("deletion", "deletion.id", "project.deletionId")
      .select(["project.name", "deletion.dueAt"])
      .orderBy("project.name")
      .execute(),
    environments: await read.selectFrom("environment").select(["id", "liveId"]).execute(),
    deployments: await read
      .selectFrom("deployment")
      .select(["id", "status", "sourceDigest", "plan"])
      .execute(),
    served: await readLiveEnvironmentIds(read),
    images: await imagesInUse(read),
  };
}

async function snapshotOwn(
  source: SlipwayBackupSource,
  scratch: string,
  { deployments, holders, images }: Rows,
): Promise<(BackupSnapshot | RemoteBlobs)[]> {
  const { dataDirectory, blobs } = source;
  const snapshot = await BackupSnapshot.begin(scratch);
  const add = (path: string): Promise<void> =>
    snapshot.add(toByteString(join(dataDirectory, path)), path, stat);
  for (const name of [ENGINE_BACKUP_FILE, SLIPWAY_DB])
    await snapshot.add(toByteString(join(scratch, name)), name);
  for (const path of ["secrets.key", "certificates", "uploads"]) await add(path);
  const byId = new Map(deployments.map((deployment) => [deployment.id, deployment]));
  // Slipway first adds a holder for a tree, then stores the tree, and only then references it from a row. A tree that has a
  // holder but no referencing row might therefore not be stored yet.
  const stored = new Set(deployments.flatMap((row) => [row.sourceDigest, parseRunPlan(row.plan)?.artifact]));
  const keys = [...(await new ImageStore(blobs).blobKeys(images))];
  const arriving: string[] = [];
  for (const [hex, holdersOfTree] of Map.groupBy(holders, ({ tree }) => tree)) {
    // A failed deployment never runs again, but its source can be redeployed.
    const isNeeded = holdersOfTree.some(({ holder }) => {
      const row = byId.get(holder);
      return row !== undefined && (!isFinalDeployStatus(row.status) || row.sourceDigest === `sha256:${hex}`);
    });
    if (isNeeded) (stored.has(`sha256:${hex}`) ? keys : arriving).push(`trees/${hex}.tar`);
  }
  for (const key of [...keys, ...arriving]) await add(`store/${key}`);
  return [snapshot, await findRemoteBlobs(source, keys, arriving)];
}

/**
 * Snapshots an environment's files. If a version needs to start, aborts the snapshot and retries it afterward, because
 * requests might be waiting for that version. The snapshot is aborted at most `YIELDS_MAX` times.
 */
async function snapshotEnvironment(
  source: SlipwayBackupSource,
  scratch: string,
  environment: string,
  live: string | null,
) {
  const { dataDirectory, signal } = source;
  for (let yields = 0; ; yields++) {
    const own = await mkdtemp(join(scratch, "files-"));
    let hasYielded = false;
    try {
      return await source.whileInPlace(environment, (isAwaited) => {
        const checkAbort = (): void => {
          signal?.throwIfAborted();
          hasYielded = yields < YIELDS_MAX && isAwaited();
          if (hasYielded) throw new Error("A version is waiting to start.");
        };
        return snapshotPersistentFiles({ dataDirectory, environment, live, scratch: own, checkAbort });
      });
    } catch (error) {
      if (!hasYielded) throw error;
      await rm(own, { recursive: true });
    }
  }
}

/**
 * Snapshots a Git repository. Copies refs before objects, so that no ref points to a missing object. Retries if Git repacks
 * in the meantime.
 */
async function snapshotRepository(
  dataDirectory: string,
  scratch: string,
  project: string,
): Promise<BackupSnapshot> {
  const path = `git/${project}.git`;
  const from = join(dataDirectory, path);
  for (let attempts = 1; ; attempts++) {
    const snapshot = await BackupSnapshot.begin(scratch, { leaveOut: (name) => GIT_LOCKS.test(name) });
    // Give up and omit the repository. The only consequence is that the project's next push is larger.
    if (attempts > GIT_ATTEMPTS_MAX) return snapshot;
    for (const name of ["HEAD", "config", "refs", "packed-refs", "objects"])
      if (existsSync(join(from, name))) await snapshot.add(toByteString(join(from, name)), `${path}/${name}`);
    if (!snapshot.hasMissed) return snapshot;
  }
}

/** The part of a backup that comes from a bucket. */
type RemoteBlobs = Pick<BackupSnapshot, "bytes" | "lacks" | "entries">;

/**
 * Returns the blobs in `keys` that are not in the data directory. They are streamed from the bucket directly into the
 * backup. Each gets the path that it would have in the data directory, so a restore needs no bucket. Blobs in `arriving` are
 * handled the same way, but might not exist yet.
 */
async function findRemoteBlobs(
  { dataDirectory, blobs, keyReference }: SlipwayBackupSource,
  keys: readonly string[],
  arriving: readonly string[],
): Promise<RemoteBlobs> {
  const directory = join(dataDirectory, "store");
  const folder = new FolderBlobStore(directory);
  const sizes = new Map<string, number>();
  const lacks: string[] = [];
  for (const key of [...keys, ...arriving]) {
    if ((await folder.sizeOf(key)) !== undefined) continue;
    const size = await blobs.sizeOf(key);
    if (size !== undefined) sizes.set(key, size);
    else if (!arriving.includes(key) && (keyReference !== undefined || hasUsedBucket(directory)))
      lacks.push(`${key} in the bucket of an earlier --store`);
  }
  async function* entries(): AsyncGenerator<BackupEntry> {
    const info = { target: "", time: Math.floor(Date.now() / 1_000) };
    for (const [key, size] of sizes) {
      const path = `store/${key}`;
      for (let end = path.indexOf("/"); end !== -1; end = path.indexOf("/", end + 1))
        yield { ...info, type: "5", mode: 0o700, path: path.slice(0, end), size: 0, content: [] };
      const content = await blobs.get(key);
      if (content === undefined) throw new Error(`${key} was deleted during the backup. Try again.`);
      yield { ...info, type: "0", mode: 0o600, path, size, content };
    }
  }
  const bytes = [...sizes.values()].reduce((sum, size) => sum + USTAR_BLOCK_BYTES + tarPaddedSize(size), 0);
  return { bytes, lacks, entries };
}
