/** Creates a server's backups, both for the admin API and on a schedule. */

import { COORDINATOR_ID, type Tables } from "@holdfast/engine";
import { formatDuration, HoldfastError } from "@holdfast/protocol";
import { dataDirectoryFingerprint, type PackedBackup } from "@holdfast/storage/backup";

import {
  type PartitionBackupSource,
  createEngineBackup,
  type LastBackupStatus,
  openBackupLocation,
  ownedBackupRegistry,
  PartitionBackups,
  type BackupOwnerEngine,
  ScheduledBackups,
} from "../../admin/index.ts";
import { type Clock, type MetricSample, toSample, type ServerProblem } from "../../base/index.ts";
import { type EngineAccess, identityKeyPath } from "../../runtime/index.ts";
import type { Config, LoadedConfig } from "./config.ts";
import { s3Options } from "./s3-options.ts";

export class ServerBackups {
  readonly #engine: PartitionBackupSource;
  readonly #partitions: PartitionBackups | undefined;
  readonly #keyPath: string | undefined;
  readonly #values: Config;
  readonly #getOwner: () => string;
  #scheduled: ScheduledBackups | undefined;
  readonly #closing = new AbortController();
  #isMaking = false;

  /** Throws `config-invalid` if the destination for scheduled backups is invalid. */
  constructor(
    engine: PartitionBackupSource & BackupOwnerEngine & Pick<EngineAccess, "whenActive">,
    { values, sources }: LoadedConfig,
    clock: Clock,
    fencingId?: string,
  ) {
    this.#engine = engine;
    this.#values = values;
    this.#getOwner = () => fencingId ?? dataDirectoryFingerprint(values.data);
    const { partitions } = engine;
    this.#partitions = partitions && new PartitionBackups(engine, partitions, clock);
    // A key that is stored elsewhere is not part of the data directory, so it is not backed up. The supervisor sets the
    // path for a partition even if the operator has not.
    const keyFile = values["identity.keyFile"];
    if (keyFile === "") this.#keyPath = identityKeyPath(values.data);
    else if (partitions !== undefined && sources["identity.keyFile"] === "default") this.#keyPath = keyFile;
    const { "backup.to": address } = values;
    if (address === "" || (partitions?.placement.partition ?? COORDINATOR_ID) !== COORDINATOR_ID) return;
    const { signal } = this.#closing;
    const location = openBackupLocation(address, { ...s3Options(values), signal });
    engine.whenActive(() => {
      if (signal.aborted) return;
      this.#scheduled = new ScheduledBackups({
        clock,
        place: location,
        address,
        intervalMs: values["backup.interval"],
        keep: values["backup.keep"],
        owned: ownedBackupRegistry(engine, this.#getOwner),
        make: () => this.make(),
      });
    });
  }

  /**
   * Creates a backup. If another backup is in progress, rejects instead of waiting, because the reader of that backup might
   * have stalled.
   */
  async make(): Promise<PackedBackup> {
    if (this.#isMaking)
      throw new HoldfastError("backup-unavailable", { reason: "another backup is in progress" });
    this.#isMaking = true;
    try {
      const installation = this.#getOwner();
      const options = { keyPath: this.#keyPath, rateMax: this.#values["backup.rateMax"], installation };
      const backup = await (this.#partitions?.make(options) ?? createEngineBackup(this.#engine, options));
      const dispose = async (): Promise<void> => {
        await backup[Symbol.asyncDispose]();
        this.#isMaking = false;
      };
      return { bytes: backup.bytes, contents: backup.contents, [Symbol.asyncDispose]: dispose };
    } catch (error) {
      this.#isMaking = false;
      throw error;
    }
  }

  /** The state of scheduled backups. Undefined if they are not configured. */
  get state(): LastBackupStatus | undefined {
    return this.#scheduled?.state;
  }

  measure(): MetricSample[] {
    const lastAt = this.state?.lastAt;
    return lastAt === undefined ? [] : [toSample("holdfast_backup_time_seconds", lastAt / 1_000)];
  }

  problems(): readonly ServerProblem[] {
    const message = this.state?.failure;
    return message === undefined ? [] : [{ code: "backup-failed", message }];
  }

  close(): void {
    this.#closing.abort();
    this.#scheduled?.close();
    this.#partitions?.close();
  }
}

/** The oldest scheduled backup reaches the age of `backup.keep` intervals just before it is removed. */
export function warnOfOldBackups(tables: Tables, values: Config, warn: (message: string) => void): void {
  const { restoreWindowMs = 0 } = tables.settings;
  const ageMs = values["backup.interval"] * values["backup.keep"];
  if (values["backup.to"] === "" || !tables.partitions.isCoordinator) return;
  if (restoreWindowMs > 0 && ageMs > restoreWindowMs)
    warn(
      `Scheduled backups are kept for ${formatDuration(ageMs)}, but backup.restoreWindow is only ${formatDuration(restoreWindowMs)}. A restore of an older backup can repeat transactions and lose outbox rows. Increase backup.restoreWindow, or lower backup.keep`,
    );
}
