import { randomBytes } from "node:crypto";
import { mkdirSync, renameSync } from "node:fs";
import { readdir, rm, statfs } from "node:fs/promises";
import { join } from "node:path";

import type { BuildCacheOwner, BuildCaches } from "../model/interfaces/builder.ts";
import { buildCacheEnvVars } from "./build-environment.ts";
import { sizeOnDisk } from "./build-limits.ts";

const BYTES_MAX = 10 * 1024 ** 3;
const DISK_SHARE = 0.1;
/** The directory for caches that are pending deletion. After a crash, the next call to `limit` deletes them. */
const CLEARED = "cleared";
/** Directories that are never evicted. Running applications use the Python installations, and the build index is small. */
const NEVER_EVICTED = new Set(["python", "builds", CLEARED]);

/** Stores build caches in a directory, with one subdirectory per owner. */
export class DiskBuildCaches implements BuildCaches {
  readonly directory: string;
  readonly #bytesMax: number;
  #users = 0;
  /** True if the caches were used since the last measurement. Measuring takes seconds, so it is skipped otherwise. */
  #mayHaveGrown = true;

  constructor(directory: string, bytesMax = BYTES_MAX) {
    this.directory = directory;
    this.#bytesMax = bytesMax;
  }

  async use<Result>(
    owner: BuildCacheOwner,
    work: (variables: Readonly<Record<string, string>>) => Promise<Result>,
  ): Promise<Result> {
    this.#users += 1;
    this.#mayHaveGrown = true;
    try {
      return await work(buildCacheEnvVars(this.directory, owner));
    } finally {
      this.#users -= 1;
    }
  }

  /** Evicts the largest caches until the total is within the limit. Must not be called concurrently. */
  async limit(): Promise<void> {
    const names = await readdir(this.directory).catch(() => []);
    if (!this.#mayHaveGrown || names.length === 0) return;
    const caches: { readonly name: string; readonly bytes: number }[] = [];
    for (const name of names.filter((each) => !NEVER_EVICTED.has(each)))
      caches.push({ name, bytes: await sizeOnDisk(join(this.directory, name)) });
    const { blocks, bsize } = await statfs(this.directory);
    const max = Math.min(this.#bytesMax, blocks * bsize * DISK_SHARE);
    // There is no `await` from here to the last rename, so no build can start using a cache in between.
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
