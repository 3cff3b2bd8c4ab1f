import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { backup as copyRows } from "node:sqlite";

import { backUpDirectory as backUpEngine, type PackedBackup } from "@holdfast/server";

import { copyRowsToFile } from "../../database/copy-rows.ts";
import type { Config } from "../config.ts";
import { lockData } from "../data-lock.ts";
import { openBlobs } from "../open-store.ts";
import { openRows } from "../rows/open-rows.ts";
import { findRows, ROWS } from "../rows/whereabouts.ts";
import { BackupError } from "./backup-error.ts";
import { ENGINE, makeBackup } from "./make-backup.ts";
import { refuseHalfRestored } from "./marks.ts";
import { beginReading } from "./sqlite-copy.ts";

/** Backs up a data directory while Slipway is not running. Slipway cannot start on it until the backup is disposed. */
export async function backUpDirectory(config: Config): Promise<PackedBackup> {
  const { dataDirectory } = config;
  refuseHalfRestored(dataDirectory);
  if (findRows(dataDirectory).kind === "nowhere")
    throw new BackupError("backup_failed", `${dataDirectory} contains no Slipway data.`);
  await using stack = new AsyncDisposableStack();
  const lock = lockData(dataDirectory, { pid: process.pid, startedAt: new Date().toISOString() });
  stack.defer(() => lock.release());
  const { blobs } = await openBlobs(config);
  const cut = async (scratch: string): Promise<void> => {
    if (findRows(dataDirectory).kind === "mysql") {
      await using database = await openRows(config);
      await copyRowsToFile(database.read, join(scratch, ROWS));
    } else {
      using rows = beginReading(join(dataDirectory, ROWS));
      await copyRows(rows, join(scratch, ROWS));
    }
    await using packed = await backUpEngine(join(dataDirectory, "engine"));
    await writeFile(join(scratch, ENGINE), packed.contents);
  };
  const { bytes, contents } = stack.use(
    await makeBackup({ dataDirectory, blobs, cut, whileInPlace: (_, work) => work(() => false) }),
  );
  const kept = stack.move();
  return { bytes, contents, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}
