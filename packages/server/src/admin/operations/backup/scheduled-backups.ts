/**
 * Creates backups at a regular interval, and removes the oldest ones. Other backups in the same location are neither
 * counted nor removed. A server that was down when a backup was due creates it at startup.
 */

import { errorMessage, formatDuration } from "@holdfast/protocol";
import type { PackedBackup } from "@holdfast/storage/backup";

import type { Clock } from "../../../base/index.ts";
import { backupName, parseBackupTime, type BackupLocation } from "./backup-location.ts";
import type { OwnedBackupRegistry } from "./owned-backups.ts";

/** The delay before a failed backup is retried, in ms. If the backup interval is shorter, the interval is used instead. */
const RETRY_MS = 5 * 60_000;
/** The resolution of the time in a backup's name, in ms. */
const NAME_RESOLUTION_MS = 1_000;

export type ScheduledBackupsOptions = {
  readonly clock: Clock;
  readonly place: BackupLocation;
  /** The location as the operator configured it, for use in messages. */
  readonly address: string;
  readonly intervalMs: number;
  /** The number of backups to keep. */
  readonly keep: number;
  readonly owned: OwnedBackupRegistry;
  readonly make: () => Promise<PackedBackup>;
};

export type LastBackupStatus = {
  /**
   * The start time of the newest backup, in epoch milliseconds. Undefined if there is no backup, or if the time is not known
   * yet.
   */
  readonly lastAt: number | undefined;
  /** The reason why the last attempt failed. */
  readonly failure: string | undefined;
};

export class ScheduledBackups {
  readonly #options: ScheduledBackupsOptions;
  #state: LastBackupStatus = { lastAt: undefined, failure: undefined };
  #stopWaiting: (() => void) | undefined;
  #making: PackedBackup | undefined;
  #isClosed = false;

  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
    void this.#runAndReschedule();
  }

  get state(): LastBackupStatus {
    return this.#state;
  }

  /** Stops the schedule, and aborts any backup in progress. */
  close(): void {
    this.#isClosed = true;
    this.#stopWaiting?.();
    void this.#making?.[Symbol.asyncDispose]();
  }

  /** Creates a backup if one is due, and schedules the next check. Never rejects. */
  async #runAndReschedule(): Promise<void> {
    const { clock, intervalMs, address } = this.#options;
    let waitMs = Math.min(RETRY_MS, intervalMs);
    try {
      waitMs = await this.#makeIfDue();
      this.#state = { ...this.#state, failure: undefined };
    } catch (error) {
      const reason = errorMessage(error);
      const again = `Retrying in ${formatDuration(waitMs, 1)}`;
      this.#state = { ...this.#state, failure: `The backup to ${address} failed: ${reason}. ${again}` };
    }
    if (!this.#isClosed) this.#stopWaiting = clock.after(waitMs, () => void this.#runAndReschedule());
  }

  /** Creates a backup if one is due. Returns the time until the next backup is due, in ms. */
  async #makeIfDue(): Promise<number> {
    const { clock, place, intervalMs, keep, owned, make } = this.#options;
    const listed = await place.list();
    if (this.#isClosed) return intervalMs;
    const recorded = new Set(owned.read());
    const names = listed.filter((name) => recorded.has(name));
    const now = clock.now();
    const past = names.filter((name) => (parseBackupTime(name) ?? Infinity) <= now);
    const last = past.at(-1);
    this.#state = { ...this.#state, lastAt: last === undefined ? undefined : parseBackupTime(last) };
    const dueAt = (this.#state.lastAt ?? -Infinity) + intervalMs;
    if (now < dueAt) return dueAt - now;
    const name = backupName(now);
    if (listed.includes(name)) return NAME_RESOLUTION_MS;
    // Record the name first, so that a crash cannot leave a backup that is never removed.
    await owned.write([...names, name]);
    {
      await using backup = await make();
      this.#making = backup;
      await place.write(name, backup);
      this.#making = undefined;
    }
    this.#state = { ...this.#state, lastAt: now };
    // Prune only after a successful backup. Backups dated in the future were made with a wrong clock. Remove them first,
    // because a restore would otherwise pick one of them as the newest.
    const known = [...names.slice(past.length), ...past, name];
    for (const old of known.slice(0, -keep)) await place.remove(old);
    return Math.max(0, now + intervalMs - clock.now());
  }
}
