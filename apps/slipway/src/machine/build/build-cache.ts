import { createHash, randomBytes } from "node:crypto";
import { mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { BuildRequest, Built } from "../../model/interfaces/builder.ts";
import type { TreeStore } from "../../model/interfaces/tree-store.ts";

/** Grows when the same source is built to something else than before. */
const EDITION = 1;

/**
 * Remembers what was built from what. The artifacts themselves are in the store as long as a deployment holds them, so a remembered
 * build is only used while its artifact is there.
 */
export class BuildCache {
  readonly #directory: string;
  readonly #store: TreeStore;

  constructor(directory: string, store: TreeStore) {
    this.#directory = directory;
    this.#store = store;
  }

  /** An earlier build from the same input, whose artifact is then held for the request's deployment. */
  async find(request: BuildRequest): Promise<Built | undefined> {
    const path = this.#pathOf(request);
    const built = await readBuilt(path);
    if (built === undefined) return undefined;
    if (await this.#store.hold(built.artifact.digest, request.deployment))
      return { ...built, isCached: true };
    await rm(path, { force: true });
    return undefined;
  }

  async add(request: BuildRequest, built: Built): Promise<void> {
    const path = this.#pathOf(request);
    await mkdir(this.#directory, { recursive: true });
    const aside = `${path}.${randomBytes(4).toString("hex")}`;
    await writeFile(aside, JSON.stringify(built));
    await rename(aside, path);
  }

  #pathOf({ source, folder = "", variables = {} }: BuildRequest): string {
    const sorted = Object.entries(variables).toSorted(([a], [b]) => (a < b ? -1 : 1));
    const input = JSON.stringify([EDITION, process.version, source, folder, sorted]);
    return join(this.#directory, `${createHash("sha256").update(input).digest("hex")}.json`);
  }
}

/** Undefined if there is none, or if a power failure has left only its name. */
async function readBuilt(path: string): Promise<Built | undefined> {
  try {
    return JSON.parse(await readFile(path, "utf8")) as Built;
  } catch {
    return undefined;
  }
}
