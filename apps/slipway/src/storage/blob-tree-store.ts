import { createHash, randomBytes } from "node:crypto";
import { mkdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { TerminalError } from "@holdfast/sdk/v1";

import type { SlipwayDb } from "../database/database.ts";
import { StoreUnavailableError, type BlobStore } from "../model/interfaces/blobs.ts";
import type {
  ExcludeFilter,
  PutTreeOptions,
  DirTreeRef,
  FileTreeStore,
} from "../model/interfaces/file-tree-store.ts";
import { DIGEST_ALGORITHM, archiveDigest, packArchive, unpackArchive } from "./archive-file.ts";
import { FolderBlobStore } from "./folder-blob-store.ts";
import { diskFullError, isDiskFull } from "./free-space.ts";
import { renameWithRetry } from "./rename-with-retry.ts";
import { packFileTree } from "./tar-writer.ts";
import { HOLDER_FILES_FOLDER, addTreeHolder, importHolderFiles } from "./tree-holders.ts";

const SHORT_DIGITS = 12;

/**
 * Stores trees as blobs with the keys `trees/<hex>.tar`. The database tracks each tree's holders. Trees are packed in the
 * directory's `incoming/`, where leftovers from a crash are deleted at the next start.
 */
export class BlobTreeStore implements FileTreeStore {
  readonly #directory: string;
  readonly #blobs: BlobStore;
  readonly #database: SlipwayDb;
  /** Trees that have lost a holder and may need to be deleted. After a crash, `deleteUnheld` finds them. */
  readonly #released = new Set<string>();
  /** Serializes adding and removing holders. Packing runs concurrently. */
  #lock: Promise<unknown> = Promise.resolve();

  private constructor(directory: string, database: SlipwayDb, blobs: BlobStore) {
    this.#database = database;
    this.#blobs = blobs;
    this.#directory = directory;
  }

  /** Opens the store and deletes leftovers from a crash. The caller must hold the lock on the enclosing directory. */
  static async open(directory: string, database: SlipwayDb, blobs?: BlobStore): Promise<BlobTreeStore> {
    const folder =
      blobs === undefined ? await FolderBlobStore.open(directory) : new FolderBlobStore(directory);
    const store = new BlobTreeStore(directory, database, blobs ?? folder);
    for (const name of ["incoming", "trees"]) await mkdir(store.#path(name), { recursive: true });
    // The rows are committed before the files are removed, so a crash only repeats the import.
    await importHolderFiles(directory, database);
    await rm(store.#path(HOLDER_FILES_FOLDER), { recursive: true, force: true });
    await store.deleteUnheld(folder);
    return store;
  }

  /** Deletes the trees that have no holder, for example trees that were released while their bucket was not configured. */
  async deleteUnheld(blobs = this.#blobs): Promise<void> {
    for (const key of await blobs.list("trees/")) {
      const hex = /^trees\/([0-9a-f]{64})\.tar$/.exec(key)?.[1];
      if (hex !== undefined) await this.#withLock(() => this.#deleteIfUnheld(hex, blobs));
    }
  }

  async put(
    directory: string,
    holder: string,
    leaveOut: ExcludeFilter,
    options: PutTreeOptions = {},
  ): Promise<DirTreeRef> {
    const incoming = this.#path("incoming", randomBytes(8).toString("hex"));
    try {
      const { hex, files, bytes } = await packArchive(incoming, directory, { ...options, leaveOut });
      // Record the holder first, so that every complete tree has one.
      await this.#addHolder(hex, holder);
      await this.#blobs.moveIn(blobKey(hex), incoming);
      return { digest: `${DIGEST_ALGORITHM}:${hex}`, files, bytes };
    } catch (error) {
      throw isDiskFull(error) ? diskFullError(`The disk that contains ${this.#directory} is full.`) : error;
    } finally {
      await rm(incoming, { force: true });
    }
  }

  async digestOf(directory: string, leaveOut: ExcludeFilter): Promise<string> {
    const hash = createHash(DIGEST_ALGORITHM);
    for await (const chunk of packFileTree(directory, { leaveOut })) hash.update(chunk);
    return `${DIGEST_ALGORITHM}:${hash.digest("hex")}`;
  }

  async hold(digest: string, holder: string): Promise<boolean> {
    const hex = digestHex(digest);
    await this.#addHolder(hex, holder);
    return (await this.#blobs.sizeOf(blobKey(hex))) !== undefined;
  }

  #addHolder(hex: string, holder: string): Promise<void> {
    return this.#withLock(() => this.#database.change((change) => addTreeHolder(change, hex, holder)));
  }

  async unpack(digest: string, directory: string): Promise<void> {
    const hex = digestHex(digest);
    // Unpack under a temporary name, so that a directory with the final name is always complete.
    const aside = `${directory}.${randomBytes(4).toString("hex")}`;
    await mkdir(aside, { recursive: true });
    try {
      const actual = await unpackArchive(await this.#read(hex), aside, undefined, directory);
      if (actual !== hex) throw new Error(`The actual digest is ${actual}.`);
      await mkdir(dirname(directory), { recursive: true });
      await renameWithRetry(aside, directory);
    } catch (error) {
      await rm(aside, { recursive: true, force: true });
      const isDamaged = !isArtifactStoreError(error) && (await this.#isDamaged(hex));
      throw isDamaged ? new Error(`The stored archive ${digest} is corrupt.`, { cause: error }) : error;
    }
  }

  async #read(hex: string): Promise<AsyncIterable<Uint8Array>> {
    const packed = await this.#blobs.get(blobKey(hex));
    if (packed !== undefined) return packed;
    throw new TerminalError(
      `The archive ${DIGEST_ALGORITHM}:${hex.slice(0, SHORT_DIGITS)} is not in the store.`,
      {
        code: "not_stored",
        status: 410,
      },
    );
  }

  async #isDamaged(hex: string): Promise<boolean> {
    const packed = await this.#blobs.get(blobKey(hex));
    if (packed === undefined) return false;
    return archiveDigest(packed).then(
      (actual) => actual !== hex,
      (error: unknown) => !(error instanceof StoreUnavailableError),
    );
  }

  async release(holder: string): Promise<void> {
    await this.#withLock(async () => {
      await this.#database.change(async (change) => {
        const rows = await change
          .selectFrom("treeHolder")
          .select("tree")
          .where("holder", "=", holder)
          .execute();
        for (const { tree } of rows) this.#released.add(tree);
        await change.deleteFrom("treeHolder").where("holder", "=", holder).execute();
      });
      try {
        for (const hex of this.#released) {
          await this.#deleteIfUnheld(hex, this.#blobs);
          this.#released.delete(hex);
        }
      } catch (error) {
        // The next call to `release` deletes the remaining trees.
        if (!(error instanceof StoreUnavailableError)) throw error;
      }
    });
  }

  async #deleteIfUnheld(hex: string, blobs: BlobStore): Promise<void> {
    const holders = this.#database.read.selectFrom("treeHolder").select("holder").where("tree", "=", hex);
    if ((await holders.limit(1).executeTakeFirst()) === undefined) await blobs.delete(blobKey(hex));
  }

  #withLock<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#lock.then(work);
    this.#lock = result.catch(() => undefined);
    return result;
  }

  #path(...parts: readonly string[]): string {
    return join(this.#directory, ...parts);
  }
}

/** Returns true if `unpack` failed with a store error. Such errors already include their own suggested fix. */
export function isArtifactStoreError(error: unknown): boolean {
  return (
    error instanceof StoreUnavailableError || (error instanceof TerminalError && error.code === "not_stored")
  );
}

export function treeBlobKey(digest: string): string {
  return blobKey(digestHex(digest));
}

function blobKey(hex: string): string {
  return `trees/${hex}.tar`;
}

function digestHex(digest: string): string {
  const match = /^sha256:([0-9a-f]{64})$/.exec(digest);
  if (match?.[1] === undefined) throw new Error(`"${digest}" is not a valid archive digest.`);
  return match[1];
}
