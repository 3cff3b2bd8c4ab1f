import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { backup as copyRows } from "node:sqlite";

import { backUpStopped, type PackedBackup } from "@holdfast/server/backup";

import packageJson from "../../../package.json" with { type: "json" };
import { BackupError } from "../../machine/backup/backup-error.ts";
import { beginReading } from "../../machine/backup/sqlite-copy.ts";
import { lockData } from "../data-lock.ts";
import { ENGINE, makeBackup, ROWS } from "./make-backup.ts";
import { refuseHalfRestored } from "./marks.ts";

/** A backup of a data directory that no Slipway runs on. None starts there until it is disposed of. */
export async function backUpDirectory(dataDirectory: string): Promise<PackedBackup> {
  refuseHalfRestored(dataDirectory);
  if (!existsSync(join(dataDirectory, ROWS)))
    throw new BackupError("backup_failed", `There is no data of Slipway in ${dataDirectory}.`);
  await using stack = new AsyncDisposableStack();
  const lock = lockData(dataDirectory, { pid: process.pid, startedAt: new Date().toISOString() });
  stack.defer(() => lock.release());
  const cut = async (scratch: string): Promise<void> => {
    using rows = beginReading(join(dataDirectory, ROWS));
    await copyRows(rows, join(scratch, ROWS));
    await using packed = await backUpStopped(join(dataDirectory, "engine"), packageJson.version);
    await writeFile(join(scratch, ENGINE), packed.contents);
  };
  const { bytes, contents } = stack.use(
    await makeBackup({ dataDirectory, cut, whileInPlace: (_, work) => work(() => false) }),
  );
  const kept = stack.move();
  return { bytes, contents, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}
