/** What a region has last seen of its cluster, for a Slipway that starts while the API server is away, or after objects were deleted. */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

import type { CapacityMemory } from "./capacity.ts";
import type { ClusterObject } from "./kinds.ts";
import type { ReleaseRecord } from "./releases.ts";

/** The optional fields are absent in the files of an older Slipway. */
export interface InstanceMemory {
  readonly index: number;
  readonly isServing: boolean;
  readonly isAnswering?: boolean;
  readonly hasServed?: boolean;
  readonly servingSince?: number | undefined;
}

export interface Memory {
  readonly pods: readonly ClusterObject[];
  /** By the pods' uids: see `PodInstance`. */
  readonly instances: Readonly<Record<string, InstanceMemory>>;
  /** By the pods' uids: the time of the last line that was copied from each log. */
  readonly logs: Readonly<Record<string, string>>;
  /** Deployments of which something may be in the namespace. */
  readonly placed: readonly string[];
  /** By their names: the deployments of the Jobs that were made. One that is deleted while no Slipway runs must not be made again. */
  readonly begun: Readonly<Record<string, string>>;
  /** By Job name. */
  readonly releases: Readonly<Record<string, ReleaseRecord>>;
  readonly capacity: CapacityMemory;
}

export class MemoryFile {
  readonly #path: string;
  #written = "";

  constructor(path: string) {
    this.#path = path;
  }

  read(): Memory {
    const capacity = { sizes: {}, reservations: {} };
    const nothing = { pods: [], instances: {}, logs: {}, placed: [], begun: {}, releases: {}, capacity };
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
