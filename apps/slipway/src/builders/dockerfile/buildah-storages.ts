import { execFile } from "node:child_process";
import { mkdir, readdir, rm, stat, utimes } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";

import { sizeOnDisk } from "../build-limits.ts";

const RETENTION_MS = 14 * 86_400_000;
const BYTES_MAX = 10 * 1024 ** 3;
const MEASURE_INTERVAL_MS = 3_600_000;
const TIDY_TIMEOUT_MS = 120_000;

export interface BuildahStorage {
  /** Global options that select the storage. */
  readonly options: readonly string[];
  /** The value for TMPDIR, under which buildah keeps the directories of `--mount=type=cache`. */
  readonly temporary: string;
}

/**
 * Manages the directories in which buildah keeps base images and layers between builds. They are separate from the other
 * caches: in rootless mode their files belong to the user's subordinate IDs, and only buildah can delete them.
 */
export class BuildahStorages {
  readonly #directory: string;
  readonly #environment: Readonly<Record<string, string>>;
  readonly #users = new Map<string, number>();
  /** The cleanup in progress. Builds wait for it before they start. */
  #tidying: Promise<void> = Promise.resolve();
  #measureAt = 0;

  constructor(directory: string, environment: Readonly<Record<string, string>>) {
    this.#directory = directory;
    this.#environment = environment;
  }

  async use<Result>(name: string, work: (storage: BuildahStorage) => Promise<Result>): Promise<Result> {
    const folder = join(this.#directory, name);
    this.#users.set(name, (this.#users.get(name) ?? 0) + 1);
    try {
      await this.#tidying;
      const temporary = join(folder, "tmp");
      await mkdir(temporary, { recursive: true, mode: 0o700 });
      await utimes(folder, new Date(), new Date());
      return await work({ options: storageOptions(folder), temporary });
    } finally {
      this.#users.set(name, (this.#users.get(name) ?? 0) - 1);
      // Ignore cleanup errors. No build depends on the cleanup, and the next build retries it.
      this.#tidying = this.#tidying.then(() => this.#cleanUp(name)).catch(() => undefined);
      await this.#tidying;
    }
  }

  /**
   * Removes containers left by stopped or killed builds. Once an hour, also deletes expired storage directories. If the
   * total size exceeds the limit, deletes the least recently used ones as well.
   */
  async #cleanUp(used: string): Promise<void> {
    const isFree = (name: string): boolean => (this.#users.get(name) ?? 0) === 0;
    if (isFree(used)) await this.#buildah(...storageOptions(join(this.#directory, used)), "rm", "--all");
    if (Date.now() < this.#measureAt) return;
    this.#measureAt = Date.now() + MEASURE_INTERVAL_MS;
    const storages: { readonly name: string; readonly usedAt: number }[] = [];
    for (const name of await readdir(this.#directory))
      storages.push({ name, usedAt: (await stat(join(this.#directory, name))).mtimeMs });
    let bytes = 0;
    for (const { name, usedAt } of storages.toSorted((one, other) => other.usedAt - one.usedAt)) {
      const folder = join(this.#directory, name);
      bytes += await sizeOnDisk(folder);
      if (!isFree(name) || (bytes <= BYTES_MAX && usedAt > Date.now() - RETENTION_MS)) continue;
      await this.#buildah(...storageOptions(folder), "rm", "--all");
      await this.#buildah(...storageOptions(folder), "rmi", "--all", "--force");
      // Files in cache mounts can belong to subordinate ids.
      if (process.getuid?.() !== 0) await this.#buildah("unshare", "rm", "-rf", folder);
      await rm(folder, { recursive: true, force: true });
    }
  }

  async #buildah(...args: readonly string[]): Promise<void> {
    await promisify(execFile)("buildah", args, { env: this.#environment, timeout: TIDY_TIMEOUT_MS });
  }
}

function storageOptions(folder: string): readonly string[] {
  return ["--root", join(folder, "layers"), "--runroot", join(folder, "run")];
}
