/** Unpacks what `tar-writer.ts` packed, and nothing that would land outside of the directory it is unpacked into. */

import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join, posix } from "node:path";

import { padded, readHeader, type ReadBytes } from "./tar-header.ts";
import { PIECE_BYTES } from "./tar-writer.ts";

/**
 * Writes the packed tree into `directory`, which exists and is empty. Small files are written synchronously, see `tar-writer.ts`.
 *
 * Links come last: so no file can be written through one that leads out of the directory.
 */
export async function unpackTree(read: ReadBytes, directory: string): Promise<void> {
  const links: { readonly path: string; readonly target: string }[] = [];
  const folders: { readonly path: string; readonly mode: number }[] = [];
  for (;;) {
    const entry = await readHeader(read);
    if (entry === undefined) break;
    const { type, mode, size } = entry;
    const path = join(directory, inside(entry.path.toString()));
    const target = entry.target.toString();
    if (type === "0") await writeContent(read, path, { mode, size });
    else if (type === "5") {
      // Parents come before their children, so every folder is there when something goes into it.
      mkdirSync(path, { recursive: true });
      folders.push({ path, mode });
    } else if (type === "2") links.push({ path, target });
    else throw new Error(`An archive holds an entry of type "${type}", which Slipway does not write.`);
  }
  for (const { path, target } of links) symlinkSync(target, path);
  for (const { path, mode } of folders) if (mode !== usualFolderMode) chmodSync(path, mode);
}

/** What folders get without asking for it, and almost all have. */
const usualFolderMode = 0o777 & ~process.umask();

interface FileFacts {
  readonly mode: number;
  readonly size: number;
}

async function writeContent(read: ReadBytes, path: string, { mode, size }: FileFacts): Promise<void> {
  if (size <= PIECE_BYTES) {
    const content = (await read(padded(size))).subarray(0, size);
    writeFileSync(path, content, { mode, flag: "wx" });
  } else {
    await using file = await open(path, "wx", mode);
    for (let left = size; left > 0; left -= PIECE_BYTES) {
      const bytes = Math.min(left, PIECE_BYTES);
      await file.writeFile((await read(padded(bytes))).subarray(0, bytes));
    }
  }
  // The process's umask has taken away what it does not allow to others.
  if ((mode & process.umask()) !== 0) chmodSync(path, mode);
}

function inside(path: string): string {
  const normal = posix.normalize(path);
  const isOut = normal.startsWith("../") || normal === ".." || posix.isAbsolute(normal);
  // Elsewhere a backslash is a character like any other.
  if (isOut || (process.platform === "win32" && normal.includes("\\"))) {
    throw new Error(`An archive holds "${path}", which would leave its directory.`);
  }
  return normal;
}
