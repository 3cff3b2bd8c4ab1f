import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { chmod, mkdir, open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join, relative, sep } from "node:path";

import type { BlobInfo, BlobRange, BlobStore } from "../model/interfaces/blobs.ts";
import { validateBlobPrefix, validateBlobKey, verifyBlobStream } from "./blob-checks.ts";
import { DS_STORE } from "./ds-store.ts";
import { diskFullError, isDiskFull, requireFreeSpace } from "./free-space.ts";
import { renameWithRetry } from "./rename-with-retry.ts";
import { FILE_CHUNK_BYTES } from "./tar-writer.ts";

/**
 * Stores blobs as files in a directory, using their keys as paths. Each blob is written to `incoming/`, synced, and then
 * renamed.
 */
export class FolderBlobStore implements BlobStore {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Deletes partial files left by a crash. The caller must hold the lock on the enclosing directory. */
  static async open(directory: string): Promise<FolderBlobStore> {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await chmod(directory, 0o700); // An older version may have created it with another mode.
    await rm(join(directory, "incoming"), { recursive: true, force: true });
    await mkdir(join(directory, "incoming"));
    return new FolderBlobStore(directory);
  }

  async put(key: string, content: AsyncIterable<Uint8Array>, info: BlobInfo): Promise<void> {
    validateBlobKey(key);
    await requireFreeSpace(this.#directory, info.bytes);
    const incoming = join(this.#directory, "incoming", randomBytes(8).toString("hex"));
    try {
      {
        await using file = await open(incoming, "wx", 0o600);
        for await (const chunk of verifyBlobStream(content, info)) await file.writeFile(chunk);
        await file.sync();
      }
      await this.moveIn(key, incoming);
    } catch (error) {
      await rm(incoming, { force: true });
      throw isDiskFull(error) ? diskFullError(`The disk that contains ${this.#directory} is full.`) : error;
    }
  }

  async moveIn(key: string, file: string): Promise<void> {
    const path = this.#blobPath(key);
    const made = await mkdir(dirname(path), { recursive: true });
    await renameWithRetry(file, path);
    // Also sync the parent of each newly created directory.
    const top = dirname(made ?? path);
    for (let folder = dirname(path); folder.length >= top.length; folder = dirname(folder))
      await syncDirectory(folder);
  }

  async get(key: string, range?: BlobRange): Promise<AsyncIterable<Uint8Array> | undefined> {
    if ((await this.sizeOf(key)) === undefined) return undefined;
    return readFileData(this.#blobPath(key), range);
  }

  async sizeOf(key: string): Promise<number | undefined> {
    const found = await stat(this.#blobPath(key)).catch(unlessMissing);
    return found?.isFile() === true ? found.size : undefined;
  }

  async list(folder: string): Promise<readonly string[]> {
    const path = join(this.#directory, validateBlobPrefix(folder));
    const entries = await readdir(path, { recursive: true, withFileTypes: true }).catch(unlessMissing);
    return (entries ?? [])
      .filter((entry) => entry.isFile() && entry.name !== DS_STORE)
      .map(({ parentPath, name }) => relative(this.#directory, join(parentPath, name)).replaceAll(sep, "/"))
      .toSorted();
  }

  async delete(key: string): Promise<void> {
    await rm(this.#blobPath(key), { force: true });
  }

  #blobPath(key: string): string {
    return join(this.#directory, validateBlobKey(key));
  }
}

/** Yields a file's content in chunks. The file is opened when the first chunk is requested. */
export async function* readFileData(path: string, range?: BlobRange): AsyncGenerator<Uint8Array> {
  const options = { start: range?.first, end: range?.last, highWaterMark: FILE_CHUNK_BYTES };
  yield* createReadStream(path, options) as AsyncIterable<Uint8Array>;
}

function unlessMissing(error: unknown): undefined {
  const { code } = error as NodeJS.ErrnoException;
  if (code === "ENOENT" || code === "ENOTDIR") return undefined;
  throw error;
}

export async function syncDirectory(directory: string): Promise<void> {
  if (process.platform === "win32") return; // Windows cannot open directories, and needs no sync.
  await using handle = await open(directory, "r");
  await handle.sync();
}
