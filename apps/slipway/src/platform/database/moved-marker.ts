/**
 * The marker that replaces `slipway.db` when a data directory moves to replicas. Every Slipway version opens its database
 * before it acts. Earlier versions take a file of this size for SQLite, and fail to open it.
 */

import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";

import { replaceFileSync } from "../../secrets/private-files.ts";
import { SLIPWAY_DB } from "./database-location.ts";

const HEADING = "This data directory was moved to replicas. Do not delete or edit this file.";
/** Larger than the marker for MySQL, and not a multiple of any SQLite page size. */
const MARKER_BYTES = 3_000;

/** `rowsVersion` is one line of ASCII that identifies the rows in MySQL at this moment. */
export function writeMovedMarker(directory: string, rowsVersion: string): void {
  replaceFileSync(join(directory, SLIPWAY_DB), `${HEADING}\n${rowsVersion}\n`.padEnd(MARKER_BYTES));
}

/** Returns the version of the rows, or undefined if the directory was not moved. */
export function readMovedMarker(directory: string): string | undefined {
  const path = join(directory, SLIPWAY_DB);
  // Do not open a SQLite file here. Closing it would release this process's locks on it.
  if (statSync(path, { throwIfNoEntry: false })?.size !== MARKER_BYTES) return undefined;
  const [heading, rowsVersion] = readFileSync(path, "utf8").split("\n");
  return heading === HEADING ? rowsVersion : undefined;
}
