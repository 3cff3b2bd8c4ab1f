/** What a region has last seen of its cluster, for a Slipway that starts while the API server is away, or after objects were deleted. */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

import type { ClusterObject } from "./kinds.ts";

export interface Memory {
  readonly pods: readonly ClusterObject[];
  /** By the pods' uids: their numbers among the instances, and whether they had visitors. */
  readonly instances: Readonly<Record<string, { readonly index: number; readonly isServing: boolean }>>;
  /** By the pods' uids: the time of the last line that was copied from each log. */
  readonly logs: Readonly<Record<string, string>>;
  /** Deployments of which something may be in the namespace. */
  readonly placed: readonly string[];
  /** By their names: the deployments of the Jobs that were made. One that is deleted while no Slipway runs must not be made again. */
  readonly begun: Readonly<Record<string, string>>;
}

export class MemoryFile {
  readonly #path: string;
  #written = "";

  constructor(path: string) {
    this.#path = path;
  }

  read(): Memory {
    const nothing = { pods: [], instances: {}, logs: {}, placed: [], begun: {} };
    try {
      return { ...nothing, ...(JSON.parse(readFileSync(this.#path, "utf8")) as Partial<Memory>) };
    } catch {
      return nothing;
    }
  }

  write(memory: Memory): void {
    const pods = memory.pods.map(({ metadata, status }) => ({
      metadata: { ...metadata, managedFields: undefined },
      status,
    }));
    const text = JSON.stringify({ ...memory, pods });
    if (text === this.#written) return;
    try {
      mkdirSync(dirname(this.#path), { recursive: true });
      writeFileSync(`${this.#path}.new`, text, { mode: 0o600 });
      renameSync(`${this.#path}.new`, this.#path);
      this.#written = text;
    } catch {
      // The disk is full. What runs must not depend on that, and the next write tries again.
    }
  }
}
