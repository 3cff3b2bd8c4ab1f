/** Converts signs of damage in a store, whether found by a checksum or by SQLite, into a single error type. */

import { errorMessage } from "../error-message.ts";
import { StoreCorruptError } from "./checkpoint-store.ts";

const SQLITE_ERROR = 1;
const SQLITE_CORRUPT = 11;
const SQLITE_MISMATCH = 20;
const SQLITE_NOT_A_DATABASE = 26;
/** The store's own statements are correct, so an SQLITE_ERROR ("no such column") means that the schema was changed. */
const DAMAGE: readonly number[] = [SQLITE_ERROR, SQLITE_CORRUPT, SQLITE_MISMATCH, SQLITE_NOT_A_DATABASE];

/** Node's error code for an integer that a JavaScript number cannot represent. The store never writes one. */
const OUT_OF_RANGE = "ERR_OUT_OF_RANGE";

/**
 * Thrown if a column holds a value that the store never writes. The caller adds the table and key, and converts this to a
 * `StoreCorruptError`.
 */
export class UnreadableValueError extends Error {
  override readonly name = "UnreadableValueError";
}

export type StoreDamageLocation = { readonly table: string; readonly key?: string };

export function storeCorruptError(
  file: string,
  { table, key }: StoreDamageLocation,
  what: string,
  cause?: unknown,
): StoreCorruptError {
  const location = key === undefined ? `table ${table}` : `row ${JSON.stringify(key)} of table ${table}`;
  return new StoreCorruptError(
    `The checkpoint store ${file} is damaged: ${location}: ${what}. Keep a copy of the directory, run \`holdfast doctor\` on ` +
      "it, and restore it from a backup",
    { file, table, ...(key === undefined ? {} : { key }) },
    { cause },
  );
}

/** Converts an error that indicates damage to a `StoreCorruptError`. Returns other errors unchanged. */
export function toCorruptError(error: unknown, file: string, location: StoreDamageLocation): unknown {
  return isCorruptionError(error) ? storeCorruptError(file, location, errorMessage(error), error) : error;
}

export function isCorruptionError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (error instanceof UnreadableValueError) return true;
  if ("errcode" in error && typeof error.errcode === "number") return DAMAGE.includes(error.errcode & 0xff);
  return "code" in error && error.code === OUT_OF_RANGE;
}
