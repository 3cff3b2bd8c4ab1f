import { createHash, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { StoreUnavailableError, type Blobs } from "../../model/interfaces/blobs.ts";
import type { LeaveOut, PutOptions, Tree, TreeStore } from "../../model/interfaces/tree-store.ts";
import { ALGORITHM, digestOfPacked, packInto, unpackFrom } from "./archive-file.ts";
import { FolderBlobs } from "./folder-blobs.ts";
import { diskFull, isDiskFull } from "./free-space.ts";
import { packTree } from "./tar-writer.ts";

/**
 * Trees as blobs, with a directory that says who holds them:
 *
 * - `incoming/`: being written. Left over from a crash, it is deleted at the next start.
 * - `trees/<hex>.tar`: the key of a complete one.
 * - `holders/<hex>/<holder>`: an empty file for each holder of a tree.
 */
export class DirectoryStore implements TreeStore {
  readonly #directory: string;
  readonly #blobs: Blobs;
  /** Taking and dropping hold of trees happens one after the other. Packing does not. */
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(directory: string, blobs: Blobs) {
    this.#blobs = blobs;
    this.#directory = directory;
  }

  /** Opens the store and deletes what a crash left in it. The caller holds the lock on the directory around it. */
  static async open(directory: string, blobs?: Blobs): Promise<DirectoryStore> {
    const folder = blobs === undefined ? await FolderBlobs.open(directory) : new FolderBlobs(directory);
    const store = new DirectoryStore(directory, blobs ?? folder);
    for (const name of ["incoming", "trees", "holders"]) await mkdir(store.#path(name), { recursive: true });
    for (const key of await folder.list("trees/")) await store.#deleteUnheld(basename(key, ".tar"));
    return store;
  }

  async put(directory: string, holder: string, leaveOut: LeaveOut, options: PutOptions = {}): Promise<Tree> {
    const incoming = this.#path("incoming", randomBytes(8).toString("hex"));
    try {
      const { hex, files, bytes } = await packInto(incoming, directory, { ...options, leaveOut });
      await this.#inTurn(async () => {
        // Record the holder first, so that every complete tree has one.
        await mkdir(this.#path("holders", hex), { recursive: true });
        await writeFile(this.#path("holders", hex, holder), "");
      });
      await this.#blobs.moveIn(keyOf(hex), incoming);
      return { digest: `${ALGORITHM}:${hex}`, files, bytes };
    } catch (error) {
      throw isDiskFull(error) ? diskFull(`The disk with ${this.#directory} is full.`) : error;
    } finally {
      await rm(incoming, { force: true });
    }
  }

  async digestOf(directory: string, leaveOut: LeaveOut): Promise<string> {
    const hash = createHash(ALGORITHM);
    for await (const piece of packTree(directory, { leaveOut })) hash.update(piece);
    return `${ALGORITHM}:${hash.digest("hex")}`;
  }

  async hold(digest: string, holder: string): Promise<boolean> {
    const hex = hexOf(digest);
    return this.#inTurn(async () => {
      if ((await this.#blobs.sizeOf(keyOf(hex))) === undefined) return false;
      await mkdir(this.#path("holders", hex), { recursive: true });
      await writeFile(this.#path("holders", hex, holder), "");
      return true;
    });
  }

  async unpack(digest: string, directory: string): Promise<void> {
    const hex = hexOf(digest);
    // Aside first: a directory that has its name is complete.
    const aside = `${directory}.${randomBytes(4).toString("hex")}`;
    await mkdir(aside, { recursive: true });
    try {
      const actual = await unpackFrom(await this.#read(hex), aside);
      if (actual !== hex) throw new Error(`It has the digest ${actual}.`);
      await mkdir(dirname(directory), { recursive: true });
      await rename(aside, directory);
    } catch (error) {
      await rm(aside, { recursive: true, force: true });
      const isDamaged = !(error instanceof StoreUnavailableError) && (await this.#isDamaged(hex));
      throw isDamaged ? new Error(`The stored tree ${digest} is damaged.`, { cause: error }) : error;
    }
  }

  async #read(hex: string): Promise<AsyncIterable<Uint8Array>> {
    const packed = await this.#blobs.get(keyOf(hex));
    if (packed === undefined) throw new Error(`The tree ${ALGORITHM}:${hex} is not stored.`);
    return packed;
  }

  async #isDamaged(hex: string): Promise<boolean> {
    const packed = await this.#blobs.get(keyOf(hex));
    if (packed === undefined) return false;
    return digestOfPacked(packed).then(
      (actual) => actual !== hex,
      (error: unknown) => !(error instanceof StoreUnavailableError),
    );
  }

  async release(holder: string): Promise<void> {
    await this.#inTurn(async () => {
      for (const hex of await readdir(this.#path("holders"))) {
        await rm(this.#path("holders", hex, holder), { force: true });
        await this.#deleteUnheld(hex);
      }
    });
  }

  async #deleteUnheld(hex: string): Promise<void> {
    const holders = this.#path("holders", hex);
    if (existsSync(holders) && (await readdir(holders)).length > 0) return;
    await this.#blobs.delete(keyOf(hex));
    await rm(holders, { recursive: true, force: true });
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#turn.then(work);
    this.#turn = result.catch(() => undefined);
    return result;
  }

  #path(...parts: readonly string[]): string {
    return join(this.#directory, ...parts);
  }
}

function keyOf(hex: string): string {
  return `trees/${hex}.tar`;
}

function hexOf(digest: string): string {
  const match = /^sha256:([0-9a-f]{64})$/.exec(digest);
  if (match?.[1] === undefined) throw new Error(`"${digest}" is not the digest of a tree.`);
  return match[1];
}
