/**
 * Prepares the store's file when it is opened. This is separate from `store-connection.ts` so that the store's writer thread
 * does not load the engine, which only upgrades need.
 */

import { closeSync, existsSync, openSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { DatabaseSync } from "node:sqlite";

import { STORE_VERSION } from "@holdfast/engine/versions";

import { FILE_MODE } from "../system-files.ts";
import { openStoreForWriting, readPragma, requireStoreFormat } from "./store-connection.ts";
import { toCorruptError, storeCorruptError } from "./store-damage.ts";
import { fsyncPath } from "./store-file.ts";
import { OLD_STORE_FORMATS, STORE_FORMAT_SPEC, SAME_SCHEMA_FORMATS } from "./store-format.ts";
import { STORE_SCHEMA_SQL } from "./store-schema.ts";
import { storeUpgradedNotice, upgradeStore } from "./store-upgrade.ts";
import { findStoreDamage, findSchemaDamage } from "./store-verification.ts";

/** A store up to this size is fully checked when it is opened, which takes 100 to 200 ms. */
const CHECKED_BYTES_MAX = 8 * 1024 * 1024;

/** The suffix of an empty file that forces a full check of the store, whatever its size. */
const DAMAGED = ".damaged";

/** Records that damage was found, so that a restart does not serve from the store until the next scrub finds it again. */
export function markStoreDamaged(path: string): void {
  try {
    writeFileSync(path + DAMAGED, "", { mode: FILE_MODE });
  } catch {
    // A failing disk must not hide the error that reports the damage.
  }
}

export type PrepareStoreOptions = {
  /** The format of a new store, to which an older one is also upgraded. A commit can raise it later. Default: the newest. */
  readonly formatMin?: number | undefined;
  /** The size of the largest store that is fully checked when it is opened. Default: 8 MiB. */
  readonly checkedBytesMax?: number | undefined;
  /** The maximum size of the file. A commit that would exceed it fails. */
  readonly fileBytesMax?: number | undefined;
  /** Called when a store in an older format is migrated, which can take minutes, and when a background check cannot run. */
  readonly onNotice?: ((message: string) => void) | undefined;
};

/**
 * Creates the file if needed, migrates it from an older format, and checks its contents. For a large store, only the schema
 * is checked.
 */
export async function prepareStoreFile(path: string, options: PrepareStoreOptions): Promise<void> {
  const { formatMin = STORE_VERSION } = options;
  closeSync(openSync(path, "a", FILE_MODE));
  let database = openStoreForWriting(path);
  try {
    if (isBlank(database))
      database.exec(`BEGIN IMMEDIATE; ${STORE_SCHEMA_SQL} PRAGMA user_version = ${formatMin}; COMMIT;`);
    const format = requireStoreFormat(database, path);
    const old = OLD_STORE_FORMATS.find((each) => each === format);
    if (old !== undefined) {
      await upgradeStore(database, old, { path, ...options });
      database = openStoreForWriting(path);
    }
    // A small store is fully checked now. In a larger store, each row is checked when it is read, and by `scrub`.
    const isMarked = existsSync(path + DAMAGED);
    const isChecked = isMarked || statSync(path).size <= (options.checkedBytesMax ?? CHECKED_BYTES_MAX);
    const [found] = isChecked
      ? findStoreDamage(database, STORE_FORMAT_SPEC)
      : [findSchemaDamage(database, STORE_FORMAT_SPEC)];
    if (found !== undefined) throw storeCorruptError(path, found, found.what);
    // An empty store may be replaced by a shared checkpoint that was copied from the damaged store.
    if (isMarked && hasAppliedEntries(database)) rmSync(path + DAMAGED);
    if (SAME_SCHEMA_FORMATS.includes(format) && format.version < formatMin) {
      // Update the format number in one synced commit. The log is opened only afterward, so an older program never finds new
      // records together with the old format number.
      database.exec(`PRAGMA user_version = ${formatMin}`);
      options.onNotice?.(storeUpgradedNotice(path, formatMin));
    }
    fsyncPath(dirname(path));
  } catch (error) {
    throw toCorruptError(error, path, { table: "(pages)" });
  } finally {
    if (database.isOpen) database.close();
  }
}

function hasAppliedEntries(database: DatabaseSync): boolean {
  return database.prepare("SELECT 1 FROM store WHERE applied_position > 0").get() !== undefined;
}

function isBlank(database: DatabaseSync): boolean {
  const tables = database.prepare("SELECT count(*) AS count FROM sqlite_schema").get();
  return tables?.["count"] === 0 && readPragma(database, "application_id") === 0;
}
