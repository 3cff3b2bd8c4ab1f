import { randomBytes } from "node:crypto";
import { mkdirSync, renameSync } from "node:fs";
import { readdir, rm, statfs } from "node:fs/promises";
import { join } from "node:path";

import type { CacheOwner, Caches } from "../model/interfaces/caches.ts";
import { cacheVariables } from "./build-environment.ts";
import { sizeOnDisk } from "./build-limits.ts";

const BYTES_MAX = 10 * 1024 ** 3;
const DISK_SHARE = 0.1;
/** What is to be deleted. After a crash, the next call finds it here. */
const CLEARED = "cleared";
/** Applications run with these versions of Python, and what was built from what is small. */
const KEPT = new Set(["python", "builds", CLEARED]);

/** Caches in a folder, with a subfolder for each owner. */
export class FolderCaches implements Caches {
  readonly directory: string;
  readonly #bytesMax: number;
  #users = 0;
  /** Measuring takes seconds, and is only worth it if somebody has used them since. */
  #mayHaveGrown = true;

  constructor(directory: string, bytesMax = BYTES_MAX) {
    this.directory = directory;
    this.#bytesMax = bytesMax;
  }

  async use<Result>(
    owner: CacheOwner,
    work: (variables: Readonly<Record<string, string>>) => Promise<Result>,
  ): Promise<Result> {
    this.#users += 1;
    this.#mayHaveGrown = true;
    try {
      return await work(cacheVariables(this.directory, owner));
    } finally {
      this.#users -= 1;
    }
  }

  /** The largest go first, until the others are small enough. Only one call at a time. */
  async limit(): Promise<void> {
    const names = await readdir(this.directory).catch(() => []);
    if (!this.#mayHaveGrown || names.length === 0) return;
    const caches: { readonly name: string; readonly bytes: number }[] = [];
    for (const name of names.filter((each) => !KEPT.has(each)))
      caches.push({ name, bytes: await sizeOnDisk(join(this.directory, name)) });
    const { blocks, bsize } = await statfs(this.directory);
    const max = Math.min(this.#bytesMax, blocks * bsize * DISK_SHARE);
    // No `await` from here to the last rename: nobody can begin to use them meanwhile.
    if (this.#users > 0) return;
    this.#mayHaveGrown = false;
    const cleared = join(this.directory, CLEARED);
    let left = caches.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const { name, bytes } of caches.toSorted((one, other) => other.bytes - one.bytes)) {
      if (left <= max) break;
      left -= bytes;
      mkdirSync(cleared, { recursive: true });
      renameSync(join(this.directory, name), join(cleared, `${name}.${randomBytes(4).toString("hex")}`));
    }
    await rm(cleared, { recursive: true, force: true });
  }
}
