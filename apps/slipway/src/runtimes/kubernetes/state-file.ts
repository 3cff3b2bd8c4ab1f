/**
 * Persists a region's last known cluster state. Slipway uses this state if it starts while the API server is unreachable, or
 * if objects were deleted while it was down.
 */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

import type { PodCountsAndReservations } from "./capacity.ts";
import type { ReleaseCommandJobRecord } from "./release-command-jobs.ts";
import type { K8sObject } from "./resource-kinds.ts";

/** The optional fields are absent in files written by older versions of Slipway. */
export interface SavedPodInstance {
  readonly index: number;
  readonly isServing: boolean;
  readonly isAnswering?: boolean;
  readonly hasServed?: boolean;
  readonly servingSince?: number | undefined;
}

export interface SavedRegionState {
  readonly pods: readonly K8sObject[];
  /** Instance state by pod UID. See `PodInstance`. */
  readonly instances: Readonly<Record<string, SavedPodInstance>>;
  /** The timestamp of the last copied log line, by pod UID. */
  readonly logs: Readonly<Record<string, string>>;
  /** Deployments that may have objects in the namespace. */
  readonly placed: readonly string[];
  /** Maps the name of each created Job to its deployment. A Job that is deleted while Slipway is down must not be recreated. */
  readonly begun: Readonly<Record<string, string>>;
  /** Release command results by Job name. */
  readonly releases: Readonly<Record<string, ReleaseCommandJobRecord>>;
  readonly capacity: PodCountsAndReservations;
}

export class RegionStateFile {
  readonly #path: string;
  #written = "";

  constructor(path: string) {
    this.#path = path;
  }

  read(): SavedRegionState {
    const capacity = { sizes: {}, reservations: {} };
    const nothing = { pods: [], instances: {}, logs: {}, placed: [], begun: {}, releases: {}, capacity };
    try {
      return { ...nothing, ...(JSON.parse(readFileSync(this.#path, "utf8")) as Partial<SavedRegionState>) };
    } catch {
      return nothing;
    }
  }

  write(memory: SavedRegionState): void {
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
      // For example, the disk is full. Running applications must not depend on this file, and the next write retries.
    }
  }
}
