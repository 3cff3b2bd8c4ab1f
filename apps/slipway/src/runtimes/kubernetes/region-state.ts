/**
 * Persists a region's state, which Slipway needs if it starts while the API server is unreachable, or if objects were deleted
 * while it was down.
 *
 * The state that decides what runs is stored in records named `kubernetes/REGION/SECTION/KEY`. Observations (`pods`,
 * `instances` and `logs`) change often, so a single server caches them in a file. Replicas store them in records too.
 */

import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

import type { SlipwayDb } from "../../database/database.ts";
import { deleteRecord, listRecords, putRecord, type NamedRecord } from "../../database/named-records.ts";
import type { ScheduledRunEnd } from "../local/scheduled-runs.ts";
import type { PodCountsAndReservations } from "./capacity.ts";
import type { PodInterruption } from "./pod-interruptions.ts";
import type { K8sObject } from "./resource-kinds.ts";

const DIRECTORY = "kubernetes";

/** The optional fields are absent in files written by older versions of Slipway. */
export interface SavedPodInstance {
  readonly index: number;
  readonly isServing: boolean;
  readonly isAnswering?: boolean;
  readonly hasServed?: boolean;
  readonly servingSince?: number | undefined;
}

export interface CommandJobRecord {
  readonly uid: string;
  readonly interruption?: PodInterruption;
  /** Set once the command has exited without an interruption. Later events do not change the result. */
  readonly exitCode?: number;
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
  /** The UID of each Job in `begun`. Only that Job may be activated. */
  readonly jobUids: Readonly<Record<string, string>>;
  /** The results of release commands and scheduled commands, by Job name. */
  readonly releases: Readonly<Record<string, CommandJobRecord>>;
  /** Why Slipway stopped each scheduled command whose result is not recorded yet, by Job name. */
  readonly stops: Readonly<Record<string, ScheduledRunEnd>>;
  readonly capacity: PodCountsAndReservations;
}

export interface RegionStateLocation {
  readonly database: SlipwayDb;
  readonly region: string;
  /** The data directory of a single server. Undefined with replicas. */
  readonly dataDirectory: string | undefined;
}

export class RegionStateStore {
  readonly #database: SlipwayDb;
  readonly #prefix: string;
  readonly #file: string | undefined;
  /** The JSON of each record, by name. Undefined while the result of a write is unknown. */
  readonly #stored: Map<string, string | undefined>;
  #wanted: ReadonlyMap<string, string>;
  #fileText = "";
  #writing: Promise<void> = Promise.resolve();
  /** The write that starts after `#writing`. All calls to `save` until then share it. */
  #next: Promise<void> | undefined = undefined;

  constructor(
    { database, region, dataDirectory }: RegionStateLocation,
    records: readonly NamedRecord<unknown>[],
  ) {
    this.#database = database;
    this.#prefix = recordPrefix(region);
    this.#file = dataDirectory && join(dataDirectory, DIRECTORY, `${region}.json`);
    this.#wanted = new Map(records.map(({ name, value }) => [name, JSON.stringify(value)]));
    this.#stored = new Map(this.#wanted);
  }

  /** Reads the records, and imports the file if an older version of Slipway stored the whole state in it. */
  static async open(location: RegionStateLocation): Promise<RegionStateStore> {
    const records = await listRecords(location.database.read, recordPrefix(location.region));
    const store = new RegionStateStore(location, records);
    if (store.#file !== undefined && readStateFile(store.#file).placed !== undefined) {
      const state = store.read();
      await store.#saveRecords(state);
      // The old file must be gone before the records change, or the next start would import it again.
      if (!store.#saveFile(state)) rmSync(store.#file);
    }
    return store;
  }

  read(): SavedRegionState {
    const section = <Value>(name: string): Record<string, Value> => {
      const prefix = `${this.#prefix}${name}/`;
      const records = [...this.#wanted].filter(([key]) => key.startsWith(prefix));
      return Object.fromEntries(
        records.map(([key, json]) => [key.slice(prefix.length), JSON.parse(json) as Value]),
      );
    };
    return {
      pods: Object.values(section<K8sObject>("pods")),
      instances: section("instances"),
      logs: section("logs"),
      placed: Object.keys(section("placed")),
      begun: section("begun"),
      jobUids: section("jobUids"),
      releases: section("releases"),
      stops: section("stops"),
      capacity: { sizes: section("sizes"), reservations: section("reservations") },
      ...(this.#file !== undefined && readStateFile(this.#file)),
    };
  }

  /**
   * Resolves when this state or a later one is durable. Uses the database only if a record has changed. Rejects during an
   * outage, so that the reconciler can report it and continue with other work.
   */
  save(state: SavedRegionState): Promise<void> {
    this.#saveFile(state);
    const saved = this.#saveRecords(state);
    const isStored =
      this.#wanted.size === this.#stored.size &&
      [...this.#wanted].every(([name, json]) => this.#stored.get(name) === json);
    return isStored ? saved : this.#database.presence.failOnOutage(saved);
  }

  /** Waits for pending writes, unless the database is unavailable. Never rejects. */
  async flush(): Promise<void> {
    await this.#database.presence.ifAvailable(this.#writing);
  }

  #saveRecords(state: SavedRegionState): Promise<void> {
    const { pods, instances, logs, placed, begun, jobUids, releases, stops, capacity } = state;
    const sections = {
      placed: Object.fromEntries(placed.map((deployment) => [deployment, true])),
      begun,
      jobUids,
      releases,
      stops,
      ...capacity,
      ...(this.#file === undefined && {
        pods: Object.fromEntries(pods.map((pod) => [pod.metadata.name, toSavedPod(pod)])),
        instances,
        logs,
      }),
    };
    const wanted = new Map<string, string>();
    for (const [section, values] of Object.entries(sections))
      for (const [key, value] of Object.entries(values))
        wanted.set(`${this.#prefix}${section}/${key}`, JSON.stringify(value));
    this.#wanted = wanted;
    if (this.#next === undefined) {
      this.#next = this.#writing.then(() => this.#writeChanges());
      this.#writing = this.#next.catch(() => undefined); // The callers of `save` receive the error.
    }
    return this.#next;
  }

  async #writeChanges(): Promise<void> {
    this.#next = undefined;
    const changed = [...this.#wanted].filter(([name, json]) => this.#stored.get(name) !== json);
    const removed = [...this.#stored.keys()].filter((name) => !this.#wanted.has(name));
    if (changed.length + removed.length === 0) return;
    // A transaction that reports a failure may still have committed.
    for (const name of [...removed, ...changed.map(([each]) => each)]) this.#stored.set(name, undefined);
    await this.#database.change(async (change) => {
      for (const name of removed) await deleteRecord(change, name);
      for (const [name, json] of changed) await putRecord(change, name, JSON.parse(json));
    });
    for (const name of removed) this.#stored.delete(name);
    for (const [name, json] of changed) this.#stored.set(name, json);
  }

  /** Returns false if the file could not be written. */
  #saveFile({ pods, instances, logs }: SavedRegionState): boolean {
    if (this.#file === undefined) return true;
    const text = JSON.stringify({ pods: pods.map(toSavedPod), instances, logs });
    if (text === this.#fileText) return true;
    try {
      mkdirSync(dirname(this.#file), { recursive: true });
      writeFileSync(`${this.#file}.new`, text, { mode: 0o600 });
      renameSync(`${this.#file}.new`, this.#file);
      this.#fileText = text;
      return true;
    } catch {
      // For example, the disk is full. Running applications must not depend on this file, and the next write retries.
      return false;
    }
  }
}

/** Copies a stopped server's files into the records that replicas read. Replaces an earlier copy, and changes no file. */
export async function importRegionStateFiles(database: SlipwayDb, dataDirectory: string): Promise<void> {
  const directory = join(dataDirectory, DIRECTORY);
  for (const name of existsSync(directory) ? readdirSync(directory) : []) {
    if (!name.endsWith(".json")) continue;
    const store = await RegionStateStore.open({
      database,
      region: basename(name, ".json"),
      dataDirectory: undefined,
    });
    await store.save({ ...store.read(), ...readStateFile(join(directory, name)) });
  }
}

function recordPrefix(region: string): string {
  return `kubernetes/${region}/`;
}

function toSavedPod({ metadata, status }: K8sObject): object {
  return { metadata: { ...metadata, managedFields: undefined }, status };
}

function readStateFile(path: string): Partial<SavedRegionState> {
  try {
    return { ...(JSON.parse(readFileSync(path, "utf8")) as Partial<SavedRegionState>) };
  } catch {
    return {}; // The file is missing, or was damaged by a power failure.
  }
}
