// Writes archives whose bytes depend only on the names and contents of their files.

import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

import { zipSync } from "fflate";

import { runQuietly } from "../package/run-quietly.ts";

const FILE_TIME = "2000-01-01T00:00:00";

/** Returns the sorted relative paths of all files under the directory. */
export function listFiles(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => statSync(join(directory, path)).isFile())
    .toSorted();
}

/** The archive contains the directory itself. */
export function writeTarball(file: string, directory: string): void {
  const fixed = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", `--mtime=${FILE_TIME}Z`];
  runQuietly(
    "tar",
    ["--create", "--gzip", `--file=${file}`, ...fixed, basename(directory)],
    dirname(directory),
  );
}

/** The archive contains the directory's files under `prefix`. It has no entries for directories, as Go's checksums require. */
export function writeZip(file: string, directory: string, prefix: string): void {
  const entries = listFiles(directory).map(
    (path) => [`${prefix}/${path}`, readFileSync(join(directory, path))] as const,
  );
  writeFileSync(file, zipSync(Object.fromEntries(entries), { mtime: FILE_TIME }));
}
