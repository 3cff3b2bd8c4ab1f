/**
 * Marks a data directory whose invocations now run elsewhere, because its data was moved into a shared log or is only a copy
 * of one. A standalone server started on such a directory would execute everything twice.
 */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { FILE_MODE } from "./system-files.ts";

const MOVED_FILE = "moved";

export class DirectoryMovedError extends Error {
  override readonly name = "DirectoryMovedError";
}

/** Marks the directory as moved. `to` is the new location, which is used in error messages. */
export function markDirectoryMoved(directory: string, to: string): void {
  writeFileSync(join(directory, MOVED_FILE), to, { mode: FILE_MODE, flush: true });
}

export function clearMovedMarker(directory: string): void {
  rmSync(join(directory, MOVED_FILE), { force: true });
}

export function isDirectoryMoved(directory: string): boolean {
  return existsSync(join(directory, MOVED_FILE));
}

export function requireDirectoryNotMoved(directory: string): void {
  const path = join(directory, MOVED_FILE);
  let to: string;
  try {
    to = readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    throw error;
  }
  throw new DirectoryMovedError(
    `The data in ${directory} belongs to the shared log ${to}, where its invocations now run. Remove ${path} only if no server uses that log`,
  );
}
