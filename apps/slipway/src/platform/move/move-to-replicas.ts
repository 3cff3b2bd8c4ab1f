/**
 * Moves a data directory's installation to replicas.
 *
 * Crash argument: one rename, which writes the moved marker, is the commit point. Before it, the directory is authoritative, and
 * every attempt copies the rows and files again. After it, no server starts on the directory, and the remaining steps are
 * idempotent. Replicas wait until the last step assigns the database to them, so they never use a partial copy.
 */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { copyToShared, HoldfastError } from "@holdfast/server";
import { sql } from "kysely";

import { findDifferingTable, replaceDbRows } from "../../database/copy-rows.ts";
import { DatabaseError } from "../../database/database-error.ts";
import { openSqliteDialect, SlipwayDb } from "../../database/database.ts";
import { formatMysqlAddress, toSharedLogUrl } from "../../database/mysql/address.ts";
import { AutocommitClient } from "../../database/mysql/autocommit-client.ts";
import { DB_OWNER_TABLE } from "../../database/mysql/ownership.ts";
import { deleteRecord } from "../../database/named-records.ts";
import { deploymentsWithProject } from "../../database/queries.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { parseRunPlan } from "../../model/run-plan.ts";
import { importRegionStateFiles } from "../../runtimes/kubernetes/region-state.ts";
import { checkSecretsKeyFile, SecretsKeyError } from "../../secrets/key-file.ts";
import { treeBlobKey } from "../../storage/blob-tree-store.ts";
import { BackupError } from "../backup-error.ts";
import { copyRestoredMarker } from "../backup/after-restore.ts";
import { BACKUP_STATUS_RECORD } from "../backup/schedule-state.ts";
import { rehearseEngine } from "../backup/startup-dry-run.ts";
import { DataLockedError, lockDataDir, type DataDirectoryLock } from "../data-lock.ts";
import {
  ensureDbOwnerIdentity,
  locateDatabase,
  readDbOwner,
  SLIPWAY_DB,
} from "../database/database-location.ts";
import { readMovedMarker, writeMovedMarker } from "../database/moved-marker.ts";
import { openMysql, openSlipwayDb } from "../database/open-database.ts";
import { requireUsableDataDir } from "../database/usable-data-dir.ts";
import { stopDetachedProcesses } from "../detached-processes.ts";
import { exportDataDirectory } from "../export-data-directory.ts";
import { openReplicaBlobReader } from "../open-artifact-stores.ts";
import { assignToReplicas, readInstallation } from "../replicas/installation.ts";
import type { ReplicaConfig } from "../replicas/settings.ts";
import { moveRejectedError, requireMovable } from "./move-checks.ts";

const POLL_MS = 500;

/** "committed": the directory can no longer run, and the move has yet to finish. */
export type MoveState = "movable" | "committed" | "moved";
type OnProgress = (message: string) => void;

/** Returns how far the move has come. Throws if it cannot continue with these settings. */
export function checkMove(config: ReplicaConfig): Promise<MoveState> {
  return withMoveError(config, async () => {
    const { dataDirectory } = config;
    const rowsVersion = readMovedMarker(dataDirectory);
    const installation = await readInstallation(config.database);
    const address = formatMysqlAddress(config.database);
    if (rowsVersion !== undefined) {
      if (installation?.formerOwner === readDbOwner(dataDirectory).id) return "moved";
      // Another database can hold the stale rows of an earlier attempt.
      if (rowsVersion === (await readRowsVersion(config))) return "committed";
      throw moveRejectedError(
        `${address} does not have the rows that ${dataDirectory} was moved with. Specify that database, or restore a backup.`,
      );
    }
    requireUsableDataDir(dataDirectory);
    if (locateDatabase(dataDirectory).kind === "nowhere")
      throw moveRejectedError(
        `${dataDirectory} contains no Slipway data. Specify the directory with --data.`,
      );
    if (installation !== undefined)
      throw moveRejectedError(`${address} already belongs to replicas. Set --database to an empty database.`);
    await requireMovable(config);
    return "movable";
  });
}

/** Starts or finishes the move. If Slipway is running on the directory, waits for it to stop. */
export function moveToReplicas(config: ReplicaConfig, onProgress: OnProgress): Promise<void> {
  return withMoveError(config, async () => {
    const { dataDirectory } = config;
    if ((await checkMove(config)) === "moved") return;
    using held = new DisposableStack();
    held.adopt(await waitForLock(dataDirectory, onProgress), (lock) => lock.release());
    // Slipway may have changed the data since the first check.
    if ((await checkMove(config)) === "movable") {
      const { problems } = await rehearseEngine(dataDirectory);
      if (problems.length > 0)
        throw moveRejectedError("The workflow data is damaged. Restore a backup.", ...problems);
      await copyRowsAndFiles(config, onProgress);
      writeMovedMarker(dataDirectory, await readRowsVersion(config));
    }
    const key = checkSecretsKeyFile(join(dataDirectory, "secrets.key"), config.secretsKey);
    onProgress("The move is committed. Slipway no longer starts on this data directory.");
    // An edge proxy that outlived the server would serve its last routes indefinitely.
    await stopDetachedProcesses(dataDirectory);
    const url = toSharedLogUrl(config.sharedLog);
    await copyToShared({ directory: join(dataDirectory, "engine"), url, onNotice: onProgress });
    onProgress("Copied the workflows to the shared log.");
    await assignToReplicas(config, readDbOwner(dataDirectory), key);
  });
}

/** Resolves when the database belongs to replicas. */
export async function waitForMove({ database }: ReplicaConfig, onProgress: OnProgress): Promise<void> {
  for (let reported = ""; ; await sleep(POLL_MS)) {
    let reason = "Waiting for move-to-replicas to finish.";
    try {
      if ((await readInstallation(database)) !== undefined) return;
    } catch (error) {
      if (!(error instanceof DatabaseError && error.code === "database_away")) throw error;
      reason = error.reason;
    }
    if (reason !== reported) onProgress(reason);
    reported = reason;
  }
}

async function waitForLock(directory: string, onProgress: OnProgress): Promise<DataDirectoryLock> {
  for (let attempt = 1; ; attempt++) {
    try {
      return lockDataDir(directory, { pid: process.pid, startedAt: new Date().toISOString() });
    } catch (error) {
      if (!(error instanceof DataLockedError)) throw error;
      if (attempt === 1) onProgress(`The checks passed. Stop the Slipway on ${directory} to begin the move.`);
    }
    await sleep(POLL_MS);
  }
}

async function copyRowsAndFiles(config: ReplicaConfig, onProgress: OnProgress): Promise<void> {
  const { dataDirectory, database: address } = config;
  const isInMysql = locateDatabase(dataDirectory).kind === "mysql";
  await using target = await (isInMysql
    ? openSlipwayDb({ dataDirectory, database: address })
    : openMysql({ address, owner: ensureDbOwnerIdentity(dataDirectory) }));
  if (!isInMysql) await copySqliteRows(join(dataDirectory, SLIPWAY_DB), target);
  onProgress(`The rows are in ${formatMysqlAddress(address)}.`);
  await exportDataDirectory(config, target);
  await requireLiveArchives(config, target);
  await importRegionStateFiles(target, dataDirectory);
  await target.change(async (change) => {
    await copyRestoredMarker(dataDirectory, change);
    // Restored rows describe the backups of another installation.
    await deleteRecord(change, BACKUP_STATUS_RECORD);
  });
  onProgress("Copied the sources, logs and region state.");
}

async function copySqliteRows(path: string, target: SlipwayDb): Promise<void> {
  await using source = await SlipwayDb.open(openSqliteDialect(path));
  await replaceDbRows(source.read, target.read);
  const table = await findDifferingTable(source.read, target.read);
  if (table !== undefined) throw new Error(`The copy of table ${table} differs from the original.`);
  // SQLite would read the pages of a remaining write-ahead log in place of the marker.
  const { rows } = await sql<{ busy: number }>`pragma wal_checkpoint(truncate)`.execute(source.read);
  if (rows[0]?.busy !== 0) throw new Error(`Another program is using ${path}.`);
}

/** Reads the bucket as replicas will, which detects a bucket that differs from the one that the directory has used. */
async function requireLiveArchives(config: ReplicaConfig, { read }: SlipwayDb): Promise<void> {
  const blobs = await openReplicaBlobReader(config, read);
  const live = await deploymentsWithProject(read)
    .select(["project.name as project", "environment.name", "deployment.plan"])
    .whereRef("environment.liveId", "=", "deployment.id")
    .execute();
  for (const { project, name, plan } of live) {
    const artifact = parseRunPlan(plan)?.artifact;
    if (artifact !== undefined && (await blobs.sizeOf(treeBlobKey(artifact))) === undefined)
      throw moveRejectedError(
        `The live version of ${project} ${name} is not in the store. Use the server's --store, or deploy the application again.`,
      );
  }
}

/** Identifies the last transaction: the writer is unique to one run of a program. */
async function readRowsVersion({ database }: ReplicaConfig): Promise<string> {
  await using client = new AutocommitClient(database);
  const { id, writer, changes } = (await client.onlyRow(DB_OWNER_TABLE)) ?? {};
  return JSON.stringify([id, writer, changes]);
}

/** Adds to a failure which side of the commit point the directory is on. */
async function withMoveError<Result>(
  { dataDirectory }: ReplicaConfig,
  work: () => Promise<Result>,
): Promise<Result> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof BackupError || error instanceof SecretsKeyError) throw error;
    const lines = [
      `The move failed: ${error instanceof DatabaseError ? error.message : errorSummary(error)}`,
      ...(error instanceof HoldfastError ? [error.hint] : []),
      readMovedMarker(dataDirectory) === undefined
        ? "The data directory is still usable. Fix the cause, and run the command again."
        : "The move is committed. Fix the cause, and run the command again to finish it.",
    ];
    throw new BackupError("move_failed", lines.join("\n"));
  }
}
