import { createHash, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, mkdir, open, readdir, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

import type { LeaveOut, PutOptions, Tree, TreeStore } from "../../model/interfaces/tree-store.ts";
import { ALGORITHM, digestOfFile, packInto, unpackFrom } from "./archive-file.ts";
import { diskFull, isDiskFull } from "./free-space.ts";
import { packTree } from "./tar-writer.ts";

const MODE_PRIVATE_FOLDER = 0o700;

/**
 * Trees as files of a directory:
 *
 * - `incoming/`: being written. Left over from a crash, it is deleted at the next start.
 * - `trees/<hex>.tar`: complete, under its digest.
 * - `holders/<hex>/<holder>`: an empty file for each holder of a tree.
 */
export class DirectoryStore implements TreeStore {
  readonly #directory: string;
  /** Taking and dropping hold of trees happens one after the other. Packing does not. */
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Opens the store and deletes what a crash left in it. The caller holds the lock on the directory around it. */
  static async open(directory: string): Promise<DirectoryStore> {
    const store = new DirectoryStore(directory);
    await mkdir(directory, { recursive: true, mode: MODE_PRIVATE_FOLDER });
    await chmod(directory, MODE_PRIVATE_FOLDER); // It may be older than this rule.
    await rm(store.#path("incoming"), { recursive: true, force: true });
    for (const folder of ["incoming", "trees", "holders"])
      await mkdir(store.#path(folder), { recursive: true });
    for (const file of await readdir(store.#path("trees")))
      await store.#deleteUnheld(file.replace(/\.tar$/, ""));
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
        await rename(incoming, this.#path("trees", `${hex}.tar`));
        await syncDirectory(this.#path("trees"));
      });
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
      if (!existsSync(this.#path("trees", `${hex}.tar`))) return false;
      await writeFile(this.#path("holders", hex, holder), "");
      return true;
    });
  }

  async unpack(digest: string, directory: string): Promise<void> {
    const hex = hexOf(digest);
    const path = this.#path("trees", `${hex}.tar`);
    // Aside first: a directory that has its name is complete.
    const aside = `${directory}.${randomBytes(4).toString("hex")}`;
    await mkdir(aside, { recursive: true });
    try {
      const actual = await unpackFrom(path, aside);
      if (actual !== hex) throw new Error(`It has the digest ${actual}.`);
      await mkdir(dirname(directory), { recursive: true });
      await rename(aside, directory);
    } catch (error) {
      await rm(aside, { recursive: true, force: true });
      const isDamaged = existsSync(path) && (await digestOfFile(path)) !== hex;
      throw isDamaged ? new Error(`The stored tree ${digest} is damaged.`, { cause: error }) : error;
    }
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
    await rm(this.#path("trees", `${hex}.tar`), { force: true });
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

function hexOf(digest: string): string {
  const match = /^sha256:([0-9a-f]{64})$/.exec(digest);
  if (match?.[1] === undefined) throw new Error(`"${digest}" is not the digest of a tree.`);
  return match[1];
}

export async function syncDirectory(directory: string): Promise<void> {
  if (process.platform === "win32") return; // Directories cannot be opened there, and need no sync.
  await using handle = await open(directory, "r");
  await handle.sync();
}
