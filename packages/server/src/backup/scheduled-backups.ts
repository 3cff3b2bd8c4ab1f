/**
 * Creates backups at a regular interval, and removes the oldest ones. The time of the last backup is read from the backup
 * names, so no state has to survive a restart. A server that was down when a backup was due creates it at startup.
 */

import { errorMessage, formatDuration } from "@holdfast/protocol";
import type { PackedBackup } from "@holdfast/storage/backup";

import type { Clock } from "../base/clock.ts";
import { backupName, ownerOfBackup, timeOfBackup, type BackupPlace } from "./backup-place.ts";

/** The delay before a failed backup is retried, in ms. If the backup interval is shorter, the interval is used instead. */
const RETRY_MS = 5 * 60_000;

export type ScheduledBackupsOptions = {
  readonly clock: Clock;
  readonly place: BackupPlace;
  /** The location as the operator configured it, for use in messages. */
  readonly address: string;
  readonly intervalMs: number;
  /** The number of backups to keep. */
  readonly keep: number;
  /** The fencing ID of the shared log, if there is one. Backups of other owners are neither counted nor removed. */
  readonly owner?: string | undefined;
  readonly make: () => Promise<PackedBackup>;
};

export type BackupState = {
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
  #state: BackupState = { lastAt: undefined, failure: undefined };
  #stopWaiting: (() => void) | undefined;
  #making: PackedBackup | undefined;
  #isClosed = false;

  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
    void this.#goOn();
  }

  get state(): BackupState {
    return this.#state;
  }

  /** Stops the schedule, and aborts any backup in progress. */
  close(): void {
    this.#isClosed = true;
    this.#stopWaiting?.();
    void this.#making?.[Symbol.asyncDispose]();
  }

  /** Creates a backup if one is due, and schedules the next check. Never rejects. */
  async #goOn(): Promise<void> {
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
    if (!this.#isClosed) this.#stopWaiting = clock.after(waitMs, () => void this.#goOn());
  }

  /** Creates a backup if one is due. Returns the time until the next backup is due, in ms. */
  async #makeIfDue(): Promise<number> {
    const { clock, place, intervalMs, keep, owner, make } = this.#options;
    const names = (await place.list()).filter((name) => ownerOfBackup(name) === owner);
    const now = clock.now();
    const past = names.filter((name) => (timeOfBackup(name) ?? Infinity) <= now);
    const last = past.at(-1);
    this.#state = { ...this.#state, lastAt: last === undefined ? undefined : timeOfBackup(last) };
    const dueAt = (this.#state.lastAt ?? -Infinity) + intervalMs;
    if (now < dueAt) return dueAt - now;
    if (this.#isClosed) return intervalMs;
    const name = backupName(now, owner);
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
