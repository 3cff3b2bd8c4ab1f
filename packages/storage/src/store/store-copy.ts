/**
 * Copies the store's file as of one commit, block by block, while later commits continue.
 *
 * SQLite writes a commit to its write-ahead log. The file itself changes only when the log's pages are moved into it, and
 * only this thread does that. The file therefore stays as it was when the copy started, except for the moved pages.
 * `preserve` is called before each move, and saves the affected pages that the copy has not yet reached. As a result, a slow
 * copy neither delays commits nor makes the log grow. A read transaction that stayed open for the whole copy would make the
 * log grow.
 *
 * The file is read through a descriptor that the caller keeps open, because closing any descriptor would release this
 * process's SQLite locks on the file.
 */

import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync, rmSync, writeSync } from "node:fs";

import { FILE_MODE } from "../system-files.ts";

/** The size of a block. A commit may have to wait for one block, which takes well under a millisecond if the file is cached. */
const BLOCK_BYTES = 256 * 1024;

/** The header sizes in SQLite's write-ahead log: https://sqlite.org/fileformat2.html#the_write_ahead_log */
const LOG_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;

export type OnlineStoreCopierOptions = {
  readonly path: string;
  readonly file: number;
  readonly pages: number;
  readonly pageBytes: number;
};

export class OnlineStoreCopier {
  readonly #options: OnlineStoreCopierOptions;
  #copied = 0;
  /** The file that holds the saved pages, in sequence. It is unlinked, so that a crash leaves nothing behind. */
  #savedFile: number | undefined;
  /** Maps a page's index in the store's file to its index among the saved pages. */
  readonly #saved = new Map<number, number>();
  #savedCount = 0;
  #failure: Error | undefined;
  readonly #hash = createHash("sha256");

  constructor(options: OnlineStoreCopierOptions) {
    this.#options = options;
  }

  /**
   * Saves the pages that are about to change. Call this before the write-ahead log is moved into the file. A failure, such
   * as a full disk, aborts only the copy.
   */
  preserve(): void {
    if (this.#failure !== undefined) return;
    try {
      for (const page of this.#pagesInLog()) this.#save(page);
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(String(error));
      this.close();
    }
  }

  /** Returns the next block of the file, or undefined at the end. */
  next(): Uint8Array<ArrayBuffer> | undefined {
    if (this.#failure !== undefined) throw this.#failure;
    const { file, pages, pageBytes } = this.#options;
    const first = this.#copied;
    const end = Math.min(pages, first + Math.max(1, Math.floor(BLOCK_BYTES / pageBytes)));
    if (first === end) return undefined;
    const block = new Uint8Array((end - first) * pageBytes);
    readFully(file, block, first * pageBytes);
    for (let page = first; page < end; page++) {
      const at = this.#saved.get(page);
      if (at === undefined || this.#savedFile === undefined) continue;
      const offset = (page - first) * pageBytes;
      readFully(this.#savedFile, block.subarray(offset, offset + pageBytes), at * pageBytes);
      this.#saved.delete(page);
    }
    this.#copied = end;
    this.#hash.update(block);
    return block;
  }

  /**
   * Returns the hex hash of the whole file. Call it once, at the end. The hash is computed here to keep that work off the
   * engine's thread.
   */
  sha256(): string {
    return this.#hash.digest("hex");
  }

  close(): void {
    if (this.#savedFile !== undefined) closeSync(this.#savedFile);
    this.#savedFile = undefined;
  }

  /** Yields the indexes of all pages in the write-ahead log, including those in stale frames. Saving extra pages is harmless. */
  *#pagesInLog(): Generator<number, void, undefined> {
    const { path, pageBytes } = this.#options;
    let log: number;
    try {
      log = openSync(`${path}-wal`, "r");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
      throw error;
    }
    try {
      const { size } = fstatSync(log);
      const number = Buffer.alloc(4);
      const frameBytes = FRAME_HEADER_BYTES + pageBytes;
      for (let at = LOG_HEADER_BYTES; at + frameBytes <= size; at += frameBytes) {
        readFully(log, number, at);
        yield number.readUInt32BE() - 1;
      }
    } finally {
      closeSync(log);
    }
  }

  #save(page: number): void {
    const { path, file, pages, pageBytes } = this.#options;
    if (page < this.#copied || page >= pages || this.#saved.has(page)) return;
    if (this.#savedFile === undefined) {
      const name = `${path}.copying`;
      rmSync(name, { force: true });
      this.#savedFile = openSync(name, "wx+", FILE_MODE);
      rmSync(name);
    }
    const bytes = new Uint8Array(pageBytes);
    readFully(file, bytes, page * pageBytes);
    let written = 0;
    while (written < pageBytes) {
      const rest = bytes.subarray(written);
      written += writeSync(this.#savedFile, rest, 0, rest.length, this.#savedCount * pageBytes + written);
    }
    this.#saved.set(page, this.#savedCount);
    this.#savedCount += 1;
  }
}

function readFully(file: number, into: Uint8Array, position: number): void {
  let length = 0;
  while (length < into.length) {
    const read = readSync(file, into, length, into.length - length, position + length);
    if (read === 0)
      throw new Error(`Unexpected end of a store file at offset ${position + length} during the copy`);
    length += read;
  }
}
