/**
 * Snapshots files for a backup, so that the originals can be moved or deleted while the backup is sent. Snapshots are hard
 * links, which cost neither time nor space. Only databases are copied.
 *
 * File names need not be UTF-8. In a string of type `ByteString`, each character represents one byte.
 */

import { constants, type Stats } from "node:fs";
import {
  copyFile,
  link,
  lstat,
  mkdtemp,
  open,
  readdir,
  readFile,
  readlink,
  writeFile,
} from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { SQLITE_SUFFIXES, SQLITE_MAGIC } from "../../runtimes/files/created-files.ts";
import { requireFreeSpace } from "../../storage/free-space.ts";
import { USTAR_BLOCK_BYTES, tarPaddedSize } from "../../storage/tar-header.ts";
import { FILE_CHUNK_BYTES } from "../../storage/tar-writer.ts";
import type { BackupEntry } from "./backup-file.ts";
import { copySqliteDatabase, type SqliteWriterProcesses } from "./sqlite-copy.ts";

const PERMISSIONS = 0o7777;
/** The offset of the SQLite header byte that is 2 in WAL mode. */
const WRITE_VERSION_AT = 18;
/** The maximum number of entries kept in memory. */
const LISTED_MAX = 1_000;
const READS_MAX = 20;
const READ_AGAIN_MS = 3;
/** An empty file that is younger than this is probably being rewritten. */
const FRESH_MS = 1_000;

export type ByteString = string;

export function toByteString(text: string): ByteString {
  return Buffer.from(text).toString("latin1");
}

function raw(bytes: ByteString): Buffer {
  return Buffer.from(bytes, "latin1");
}

interface Listed {
  readonly path: ByteString;
  readonly type: "0" | "2" | "5";
  readonly mode: number;
  readonly time: number;
  /** For a link, its target. For a file, its name in the snapshot. */
  readonly target: ByteString;
}

export interface BackupFileSnapshotOptions {
  /** Set for application files, which may include databases. */
  readonly writers?: SqliteWriterProcesses;
  readonly leaveOut?: (path: ByteString) => boolean;
}

export class BackupSnapshot {
  /** The size of the entries in a tar archive, assuming that they do not change. */
  bytes = 0;
  /** The paths that this process is not allowed to read. */
  readonly lacks: string[] = [];
  /** True if an entry was deleted after its directory was listed but before it was added to the snapshot. */
  hasMissed = false;
  readonly #directory: string;
  readonly #options: BackupFileSnapshotOptions;
  readonly #databases = new Set<ByteString>();
  readonly #folders = new Set<ByteString>();
  readonly #listed: Listed[] = [];
  #lists = 0;
  #files = 0;

  private constructor(directory: string, options: BackupFileSnapshotOptions) {
    this.#directory = directory;
    this.#options = options;
  }

  /** Starts a snapshot in a new subdirectory of `parent`. The caller deletes it. */
  static async begin(parent: string, options: BackupFileSnapshotOptions = {}): Promise<BackupSnapshot> {
    return new BackupSnapshot(await mkdtemp(join(parent, "part-")), options);
  }

  /** Recursively adds `from`, if it exists. Pass `stat` as `readStats` to follow a link at `from`. */
  async add(
    from: ByteString,
    path: ByteString,
    readStats: (path: Buffer) => Promise<Stats> = lstat,
  ): Promise<void> {
    this.#options.writers?.checkAbort();
    const isJournal = SQLITE_SUFFIXES.some(
      (ending) => path.endsWith(ending) && this.#databases.has(path.slice(0, -ending.length)),
    );
    if (isJournal || this.#options.leaveOut?.(path) === true) return;
    try {
      const info = await readStats(raw(from));
      if (info.isFile()) await this.#addFile(from, path, info);
      if (info.isSymbolicLink()) await this.#list(path, "2", info, await readlink(raw(from), "latin1"));
      if (!info.isDirectory()) return; // Sockets, pipes and devices have no content to back up.
      const names = await readdir(raw(from), "latin1");
      await this.#list(path, "5", info);
      // Sorted by name, a database precedes its journals.
      for (const name of names.toSorted()) await this.add(`${from}/${name}`, `${path}/${name}`);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // Windows reports missing permissions as EPERM, and a file that is open exclusively as EBUSY.
      if (code === "EACCES" || (process.platform === "win32" && (code === "EPERM" || code === "EBUSY")))
        this.lacks.push(raw(from).toString());
      else if (["ENOENT", "ENOTDIR", "EISDIR", "EINVAL"].includes(code ?? "")) this.hasMissed = true;
      else throw error;
    }
  }

  async #addFile(from: ByteString, path: ByteString, info: Stats): Promise<void> {
    const name = String(this.#files++);
    const retained = join(this.#directory, name);
    const { writers } = this.#options;
    const start = writers === undefined ? undefined : await readPrefix(raw(from));
    if (writers !== undefined && start?.toString("latin1").startsWith(SQLITE_MAGIC) === true) {
      await requireFreeSpace(this.#directory, info.size);
      const endings = await copySqliteDatabase(raw(from), start[WRITE_VERSION_AT] === 2, retained, writers);
      this.#databases.add(path);
      for (const ending of endings) await this.#list(path + ending, "0", info, name + ending);
      return;
    }
    // Fall back to copying. Hard links do not work across disks or on every file system.
    await link(raw(from), retained).catch(async () => {
      await requireFreeSpace(this.#directory, info.size);
      await copyFile(raw(from), retained, constants.COPYFILE_FICLONE);
    });
    await this.#list(path, "0", info, name);
  }

  async #list(path: ByteString, type: Listed["type"], info: Stats, target = ""): Promise<void> {
    const time = Math.floor(info.mtimeMs / 1_000);
    for (let end = path.indexOf("/"); end !== -1; end = path.indexOf("/", end + 1)) {
      const folder = path.slice(0, end);
      if (this.#folders.has(folder)) continue;
      this.#folders.add(folder);
      this.#listed.push({ path: folder, type: "5", mode: 0o700, time, target: "" });
    }
    if (type === "5") this.#folders.add(path);
    this.#listed.push({ path, type, mode: info.mode & PERMISSIONS, time, target });
    this.bytes += USTAR_BLOCK_BYTES + (type === "0" ? tarPaddedSize(info.size) : 0);
    if (this.#listed.length >= LISTED_MAX) await this.#writeList();
  }

  async #writeList(): Promise<void> {
    await writeFile(join(this.#directory, `list-${this.#lists++}`), JSON.stringify(this.#listed.splice(0)));
  }

  /** Yields the entries. The caller must read each entry's content before requesting the next. */
  async *entries(): AsyncGenerator<BackupEntry> {
    await this.#writeList();
    for (let list = 0; list < this.#lists; list++) {
      const text = await readFile(join(this.#directory, `list-${list}`), "utf8");
      for (const { path, target, ...info } of JSON.parse(text) as readonly Listed[]) {
        const entry = { ...info, path: raw(path), target: "", size: 0, content: [] };
        if (info.type === "0") yield { ...entry, ...(await readContent(join(this.#directory, target))) };
        else yield { ...entry, target: raw(target) };
      }
    }
  }
}

async function readPrefix(path: Buffer): Promise<Buffer> {
  // Open without blocking, because the file may have been replaced by a pipe.
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  return (await file.read(Buffer.alloc(WRITE_VERSION_AT + 1), 0, WRITE_VERSION_AT + 1, 0)).buffer;
}

/** Reads a file that a program may still be writing. Rereads a small file until it is stable. */
async function readContent(path: string): Promise<Pick<BackupEntry, "size" | "content">> {
  await using file = await open(path, "r");
  for (let reads = 1; ; reads++) {
    const before = await file.stat();
    if (before.size > FILE_CHUNK_BYTES) return { size: before.size, content: readChunks(path, before.size) };
    const { buffer, bytesRead } = await file.read(Buffer.alloc(before.size), 0, before.size, 0);
    const { size, mtimeMs } = await file.stat();
    const isEmptied = size === 0 && Math.abs(Date.now() - mtimeMs) < FRESH_MS;
    const isSteady = size === bytesRead && mtimeMs === before.mtimeMs && !isEmptied;
    if (isSteady || reads === READS_MAX) return { size: bytesRead, content: [buffer.subarray(0, bytesRead)] };
    await sleep(READ_AGAIN_MS);
  }
}

/** Yields exactly `size` bytes, as declared in the tar header. Pads with zeros if the file has since been truncated. */
async function* readChunks(path: string, size: number): AsyncGenerator<Uint8Array> {
  await using file = await open(path, "r");
  for (let position = 0; position < size;) {
    const chunk = Buffer.alloc(Math.min(FILE_CHUNK_BYTES, size - position));
    const { bytesRead } = await file.read(chunk, 0, chunk.length, position);
    const length = bytesRead === 0 ? chunk.length : bytesRead;
    yield chunk.subarray(0, length);
    position += length;
  }
}
