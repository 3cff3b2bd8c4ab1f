import { createHash, randomBytes } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { BuildRequest, BuildResult } from "../model/interfaces/builder.ts";
import type { FileTreeStore } from "../model/interfaces/file-tree-store.ts";
import { renameWithRetry } from "../storage/rename-with-retry.ts";
import { cacheDirName } from "./build-environment.ts";

/** The cache version. Increment it whenever a change to Slipway alters the build output for the same source. */
const CACHE_VERSION = 4;

export interface CachedBuild {
  readonly built: BuildResult;
  /** The names of the links to other projects that were added, removed or changed since the build. */
  readonly changedLinks: readonly string[];
}

interface Entry {
  readonly built: BuildResult;
  readonly links: Readonly<Record<string, string | undefined>>;
}

/**
 * Maps build inputs to build results. The store keeps an artifact only while a deployment references it, so a cache entry is
 * used only if its artifact still exists.
 */
export class BuildCacheIndex {
  readonly #directory: string;
  readonly #store: FileTreeStore;
  readonly #version: number | string;

  /** `usesDockerfiles` is part of the cache key, because it can change the build output for the same source. */
  constructor(directory: string, store: FileTreeStore, usesDockerfiles = false) {
    this.#version = usesDockerfiles ? `${CACHE_VERSION} with images` : CACHE_VERSION;
    this.#directory = directory;
    this.#store = store;
  }

  /**
   * Finds an earlier build with the same input, ignoring links to other projects. Retains that build's artifact for the
   * request's deployment.
   */
  async find(request: BuildRequest): Promise<CachedBuild | undefined> {
    const path = this.#entryPath(request);
    const entry = await readEntry(path);
    if (entry === undefined) return undefined;
    const { built, links: before } = entry;
    const links = entryLinks(request);
    const changedLinks = Object.keys({ ...before, ...links }).filter((name) => before[name] !== links[name]);
    if (await this.#store.hold(built.artifact.digest, request.deployment))
      return { built: { ...built, isCached: true }, changedLinks };
    await rm(path, { force: true });
    return undefined;
  }

  async add(request: BuildRequest, built: BuildResult): Promise<void> {
    const path = this.#entryPath(request);
    await mkdir(this.#directory, { recursive: true });
    const aside = `${path}.${randomBytes(4).toString("hex")}`;
    await writeFile(aside, JSON.stringify({ built, links: entryLinks(request) } satisfies Entry));
    await renameWithRetry(aside, path);
  }

  #entryPath(request: BuildRequest): string {
    const { source, folder = "", variables = {}, links = [] } = request;
    const sorted = Object.entries(variables)
      .filter(([name]) => !links.includes(name))
      .toSorted(([a], [b]) => (a < b ? -1 : 1));
    const input = JSON.stringify([
      this.#version,
      process.version,
      cacheDirName(request),
      source,
      folder,
      sorted,
    ]);
    return join(this.#directory, `${createHash("sha256").update(input).digest("hex")}.json`);
  }
}

function entryLinks({ variables = {}, links = [] }: BuildRequest): Entry["links"] {
  return Object.fromEntries(links.map((name) => [name, variables[name]]));
}

/** Returns undefined if the entry is missing, or if a power failure left the file without its contents. */
async function readEntry(path: string): Promise<Entry | undefined> {
  try {
    return JSON.parse(await readFile(path, "utf8")) as Entry;
  } catch {
    return undefined;
  }
}
