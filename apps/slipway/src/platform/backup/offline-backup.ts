import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { backup as copyRows } from "node:sqlite";

import { backUpDirectory as backUpEngine, type PackedBackup } from "@holdfast/server";

import { copyDatabaseToSqlite } from "../../database/copy-rows.ts";
import { BackupError } from "../backup-error.ts";
import type { Config } from "../config.ts";
import { lockDataDir } from "../data-lock.ts";
import { locateDatabase, SLIPWAY_DB } from "../database/database-location.ts";
import { openSlipwayDb } from "../database/open-database.ts";
import { requireUsableDataDir } from "../database/usable-data-dir.ts";
import { openBlobStore } from "../open-artifact-stores.ts";
import { ENGINE_BACKUP_FILE, makeBackup } from "./make-backup.ts";
import { openSqliteReadSnapshot } from "./sqlite-copy.ts";

/** Backs up a data directory while Slipway is not running. Slipway cannot start on it until the backup is disposed. */
export async function backUpDataDir(config: Config): Promise<PackedBackup> {
  const { dataDirectory, restoreWindowMs } = config;
  requireUsableDataDir(dataDirectory);
  if (config.sharedLog !== undefined)
    throw new BackupError(
      "backup_failed",
      "A backup of replicas requires a running replica.\nSpecify one with --url. To back up a data directory that has not moved yet, remove --shared-log.",
    );
  if (locateDatabase(dataDirectory).kind === "nowhere")
    throw new BackupError("backup_failed", `${dataDirectory} contains no Slipway data.`);
  await using stack = new AsyncDisposableStack();
  const lock = lockDataDir(dataDirectory, { pid: process.pid, startedAt: new Date().toISOString() });
  stack.defer(() => lock.release());
  const { blobs } = await openBlobStore(config);
  const cut = async (scratch: string): Promise<void> => {
    if (locateDatabase(dataDirectory).kind === "mysql") {
      await using database = await openSlipwayDb(config);
      await copyDatabaseToSqlite(database.read, join(scratch, SLIPWAY_DB));
    } else {
      using rows = openSqliteReadSnapshot(join(dataDirectory, SLIPWAY_DB));
      await copyRows(rows, join(scratch, SLIPWAY_DB));
    }
    await using packed = await backUpEngine(join(dataDirectory, "engine"));
    await writeFile(join(scratch, ENGINE_BACKUP_FILE), packed.contents);
  };
  const { bytes, contents } = stack.use(
    await makeBackup({
      dataDirectory,
      blobs,
      restoreWindowMs,
      cut,
      whileInPlace: (_, work) => work(() => false),
    }),
  );
  const retained = stack.move();
  return { bytes, contents, [Symbol.asyncDispose]: () => retained.disposeAsync() };
}
