/** Unpacks archives written by `tar-writer.ts`. Rejects entries that would end up outside the target directory. */

import { chmodSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join, posix, sep, toNamespacedPath } from "node:path";
import { setImmediate } from "node:timers/promises";

import { requireFreeSpace } from "./free-space.ts";
import type { SourceSizeLimiter } from "./source-size-limits.ts";
import { readTarContent, streamTarEntries, type StreamedTarEntry } from "./tar-entries.ts";
import {
  FOLDER_MODE_MASK,
  OWNER_READ_MODE,
  OWNER_RWX_MODE,
  FILE_MODE_MASK,
  FILE_CHUNK_BYTES,
} from "./tar-writer.ts";
import { createWindowsLinks, isValidWindowsPath } from "./windows-files.ts";

/** PATH_MAX on Linux. */
const PATH_BYTES_MAX = 4096;
/** The longest period of synchronous writes before yielding to the event loop, in milliseconds. */
const SLICE_MS = 10;

/**
 * Unpacks a tree archive into `directory`, which must exist and be empty. Small files are written synchronously (see
 * `tar-writer.ts`). A user-supplied archive requires a `budget`. Pass `finalDirectory` if `directory` will be renamed.
 *
 * Links are created last, and only in directories that existed before the first link, so no write follows a link.
 */
export async function unpackFileTree(
  tar: AsyncIterable<Uint8Array>,
  directory: string,
  budget?: SourceSizeLimiter,
  finalDirectory = directory,
): Promise<void> {
  const links: { readonly name: string; readonly path: string; readonly target: string }[] = [];
  const folders: { readonly path: string; readonly mode: number }[] = [];
  const pace = pacer();
  for await (const entry of streamTarEntries(tar)) {
    if (Math.max(Buffer.byteLength(entry.path), Buffer.byteLength(entry.target)) > PATH_BYTES_MAX)
      throw new Error(`The archive contains a path longer than ${PATH_BYTES_MAX} bytes.`);
    const { type, size } = entry;
    const name = requireInside(entry.path);
    const path = join(directory, name);
    const mode = entry.mode & (type === "directory" ? FOLDER_MODE_MASK : FILE_MODE_MASK);
    budget?.count(1, size);
    await budget?.requireSpace();
    if (type === "file") {
      await writeContent(entry, path, mode | OWNER_READ_MODE, budget).catch(
        (error: NodeJS.ErrnoException) => {
          throw error.code === "EEXIST" ? duplicateName(name, error) : error;
        },
      );
    } else if (type === "directory") {
      const first = mkdirSync(path, { recursive: true }) ?? path;
      // Parent directories that the archive does not list also count against the budget.
      budget?.count(Math.max(0, pathDepth(path) - pathDepth(first)), 0);
      folders.push({ path, mode: mode | OWNER_RWX_MODE });
    } else if (type === "symlink") links.push({ name, path, target: entry.target });
    else throw new Error(`The archive contains an entry of the unsupported type "${type ?? "unknown"}".`);
    await pace();
  }
  for (const { name, path } of links) {
    if (!existsSync(dirname(path)))
      throw new Error(
        `The archive contains the link "${name}", whose parent is not a directory in the archive.`,
      );
    await pace();
  }
  if (process.platform === "win32") {
    for (const _ of createWindowsLinks(links, directory, finalDirectory)) await pace();
  } else {
    for (const { path, target } of links) {
      symlinkSync(target, path);
      await pace();
    }
  }
  for (const { path, mode } of folders) {
    if (mode !== defaultFolderMode) chmodSync(path, mode);
    await pace();
  }
}

/** Returns a function that yields to the event loop once per time slice. */
function pacer(): () => Promise<void> {
  let since = performance.now();
  return async () => {
    if (performance.now() - since < SLICE_MS) return;
    await setImmediate();
    since = performance.now();
  };
}

function pathDepth(path: string): number {
  // On Windows, `mkdirSync` returns a namespaced path.
  return toNamespacedPath(path)
    .split(sep)
    .filter((part) => part !== "").length;
}

/** The default mode of a new directory. Almost all directories have it. */
const defaultFolderMode = 0o777 & ~process.umask();

async function writeContent(
  entry: StreamedTarEntry,
  path: string,
  mode: number,
  budget?: SourceSizeLimiter,
): Promise<void> {
  if (entry.size <= FILE_CHUNK_BYTES)
    writeFileSync(path, await readTarContent(entry, FILE_CHUNK_BYTES), { mode, flag: "wx" });
  else {
    await using file = await open(path, "wx", mode);
    for await (const chunk of entry.content) {
      if (budget !== undefined) await requireFreeSpace(path, chunk.length);
      await file.writeFile(chunk);
    }
  }
  // Restore the permission bits that the umask removed.
  if ((mode & process.umask()) !== 0) chmodSync(path, mode);
}

function requireInside(path: string): string {
  const normal = posix.normalize(path);
  const isOut = normal.startsWith("../") || normal === ".." || posix.isAbsolute(normal);
  if (isOut) {
    throw new Error(`The archive contains "${path}", which is outside the target directory.`);
  }
  if (process.platform === "win32" && !isValidWindowsPath(normal))
    throw new Error(
      `The archive contains "${path}", which is not a valid file name on Windows. Rename the file.`,
    );
  return normal;
}

function duplicateName(name: string, cause: Error): Error {
  return new Error(
    `The archive contains "${name}" twice, or another name that differs only in case. Rename one of the files.`,
    { cause },
  );
}
