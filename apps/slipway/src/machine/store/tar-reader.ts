/** Unpacks what `tar-writer.ts` packed, and nothing that would land outside of the directory it is unpacked into. */

import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join, posix } from "node:path";

import { BLOCK_BYTES, PIECE_BYTES } from "./tar-writer.ts";

const utf8 = new TextDecoder();

/** Reads exactly so many bytes. Fails at the end of the file. */
export type ReadBytes = (bytes: number) => Promise<Uint8Array>;

/**
 * Writes the packed tree into `directory`, which exists and is empty. Small files are written synchronously, see `tar-writer.ts`.
 *
 * Links come last: so no file can be written through one that leads out of the directory.
 */
export async function unpackTree(read: ReadBytes, directory: string): Promise<void> {
  let long: ReadonlyMap<string, string> = new Map();
  const links: { readonly path: string; readonly target: string }[] = [];
  const folders: { readonly path: string; readonly mode: number }[] = [];
  for (;;) {
    const block = await read(BLOCK_BYTES);
    if (block.every((byte) => byte === 0)) break;
    const size = octal(block, 124, 12);
    const type = text(block, 156, 1);
    if (type === "x") {
      long = paxRecords(utf8.decode((await read(padded(size))).subarray(0, size)));
      continue;
    }
    const path = join(directory, inside(long.get("path") ?? text(block, 0, 100)));
    const target = long.get("linkpath") ?? text(block, 157, 100);
    const mode = octal(block, 100, 8);
    long = new Map();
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

/** Contents fill whole blocks. */
function padded(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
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

function paxRecords(records: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  const bytes = new TextEncoder().encode(records);
  for (let offset = 0; offset < bytes.length;) {
    const length = Number.parseInt(utf8.decode(bytes.subarray(offset, offset + 10)), 10);
    const record = utf8.decode(bytes.subarray(offset, offset + length));
    const pair = record.slice(record.indexOf(" ") + 1, -1);
    const split = pair.indexOf("=");
    found.set(pair.slice(0, split), pair.slice(split + 1));
    offset += length;
  }
  return found;
}

function text(block: Uint8Array, offset: number, bytes: number): string {
  const field = block.subarray(offset, offset + bytes);
  const end = field.indexOf(0);
  return utf8.decode(end === -1 ? field : field.subarray(0, end));
}

function octal(block: Uint8Array, offset: number, bytes: number): number {
  const value = Number.parseInt(text(block, offset, bytes).trim(), 8);
  if (Number.isNaN(value))
    throw new Error("An archive is damaged: a header holds no number where one belongs.");
  return value;
}
