import { createHash, randomBytes } from "node:crypto";
import { mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { BuildRequest, Built } from "../model/interfaces/builder.ts";
import type { TreeStore } from "../model/interfaces/tree-store.ts";
import { cacheScope } from "./build-environment.ts";

/** Grows when the same source is built to something else than before. */
const EDITION = 3;

export interface EarlierBuild {
  readonly built: Built;
  /** Names of the links to other projects that have come, gone or changed since. */
  readonly changedLinks: readonly string[];
}

interface Entry {
  readonly built: Built;
  readonly links: Readonly<Record<string, string | undefined>>;
}

/**
 * Remembers what was built from what. The artifacts themselves are in the store as long as a deployment holds them, so a remembered
 * build is only used while its artifact is there.
 */
export class BuildCache {
  readonly #directory: string;
  readonly #store: TreeStore;
  readonly #edition: number | string;

  /** `usesDockerfiles`: then the same source may be built to something else. */
  constructor(directory: string, store: TreeStore, usesDockerfiles = false) {
    this.#edition = usesDockerfiles ? `${EDITION} with images` : EDITION;
    this.#directory = directory;
    this.#store = store;
  }

  /** An earlier build from the same input apart from its links, whose artifact is then held for the request's deployment. */
  async find(request: BuildRequest): Promise<EarlierBuild | undefined> {
    const path = this.#pathOf(request);
    const entry = await readEntry(path);
    if (entry === undefined) return undefined;
    const { built, links: before } = entry;
    const links = linksOf(request);
    const changedLinks = Object.keys({ ...before, ...links }).filter((name) => before[name] !== links[name]);
    if (await this.#store.hold(built.artifact.digest, request.deployment))
      return { built: { ...built, isCached: true }, changedLinks };
    await rm(path, { force: true });
    return undefined;
  }

  async add(request: BuildRequest, built: Built): Promise<void> {
    const path = this.#pathOf(request);
    await mkdir(this.#directory, { recursive: true });
    const aside = `${path}.${randomBytes(4).toString("hex")}`;
    await writeFile(aside, JSON.stringify({ built, links: linksOf(request) } satisfies Entry));
    await rename(aside, path);
  }

  #pathOf(request: BuildRequest): string {
    const { source, folder = "", variables = {}, links = [] } = request;
    const sorted = Object.entries(variables)
      .filter(([name]) => !links.includes(name))
      .toSorted(([a], [b]) => (a < b ? -1 : 1));
    const input = JSON.stringify([
      this.#edition,
      process.version,
      cacheScope(request),
      source,
      folder,
      sorted,
    ]);
    return join(this.#directory, `${createHash("sha256").update(input).digest("hex")}.json`);
  }
}

function linksOf({ variables = {}, links = [] }: BuildRequest): Entry["links"] {
  return Object.fromEntries(links.map((name) => [name, variables[name]]));
}

/** Undefined if there is none, or if a power failure has left only its name. */
async function readEntry(path: string): Promise<Entry | undefined> {
  try {
    return JSON.parse(await readFile(path, "utf8")) as Entry;
  } catch {
    return undefined;
  }
}
