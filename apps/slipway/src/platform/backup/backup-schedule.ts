/**
 * Creates backups on a schedule, and deletes old ones.
 *
 * Crash argument: the bucket is the only record of the schedule. A backup is due one interval after the newest backup in the
 * bucket, so a restart neither postpones nor repeats a backup. Old backups are deleted only if the same listing shows enough
 * newer ones.
 */

import type { SlipwayDb } from "../../database/database.ts";
import { getRecord } from "../../database/named-records.ts";
import type { BackupStatus } from "../../model/backup-status.ts";
import { errorSummary } from "../../model/error-messages.ts";
import type { SlipwayClock } from "../../model/interfaces/clock.ts";
import type { BackupConfig, EnvVars } from "../config.ts";
import { BackupBucket, type StoredBackup } from "./backup-bucket.ts";
import type { SlipwayBackup } from "./make-backup.ts";
import {
  BACKUP_STATUS_RECORD,
  databaseScheduleState,
  directoryScheduleState,
  type BackupScheduleState,
} from "./schedule-state.ts";
import { readBackupStatus } from "./status-file.ts";

const FIRST_RETRY_MS = 10_000;
const RETRY_MS_MAX = 30 * 60_000;
/** The longest wait between two listings. A listing detects backups that another program has deleted. */
const WAIT_MS_MAX = 60 * 60_000;

export interface BackupScheduleOptions extends BackupConfig {
  readonly dataDirectory: string;
  readonly environment: EnvVars;
  readonly clock: SlipwayClock;
  readonly onWarning: (message: string) => void;
}

type CreateBackup = (signal: AbortSignal) => Promise<SlipwayBackup>;

export class BackupScheduler {
  readonly #options: BackupScheduleOptions;
  readonly #closing = new AbortController();
  readonly #bucket: BackupBucket;
  #state: BackupScheduleState;
  #status: BackupStatus;
  #running: Promise<void> | undefined;

  /** Sends no request. Throws `UsageError` if the bucket settings are incomplete. */
  constructor(options: BackupScheduleOptions) {
    const { to, everyMs, dataDirectory, environment } = options;
    this.#options = options;
    this.#bucket = new BackupBucket(to, environment, this.#closing.signal);
    this.#state = directoryScheduleState(dataDirectory);
    this.#status = { to: to.address, everyMs };
  }

  get status(): BackupStatus {
    return this.#status;
  }

  /** Replicas pass their database, so that the next leader continues the schedule. */
  start(create: CreateBackup, database?: SlipwayDb): void {
    if (database === undefined) {
      this.#running = this.#run(create, readBackupStatus(this.#options.dataDirectory));
      return;
    }
    this.#state = databaseScheduleState(database);
    this.#running = getRecord<BackupStatus>(database.read, BACKUP_STATUS_RECORD)
      .catch(() => undefined) // The next attempt rebuilds a status that cannot be read.
      .then((saved) => this.#run(create, saved));
  }

  /** Aborts the backup that is in progress. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  #restoreStatus(saved: BackupStatus | undefined): void {
    if (saved?.to !== this.#status.to) return;
    const { last, startedAt } = saved;
    const message = "Slipway stopped before the backup finished.";
    const failure = startedAt === undefined ? saved.failure : { time: startedAt, message };
    this.#status = { ...this.#status, last, failure };
  }

  async #run(create: CreateBackup, saved: BackupStatus | undefined): Promise<void> {
    const { clock, everyMs, onWarning } = this.#options;
    const { signal } = this.#closing;
    this.#restoreStatus(saved);
    for (let failures = 0; !signal.aborted;) {
      let waitMs: number;
      try {
        waitMs = (await this.#attempt(create)) - clock.now();
        failures = 0;
        await this.#report({ failure: undefined });
      } catch (error) {
        if (signal.aborted) return;
        waitMs = Math.min(FIRST_RETRY_MS * 2 ** failures++, RETRY_MS_MAX, everyMs);
        const message = errorSummary(error);
        onWarning(`A scheduled backup failed and will be retried: ${message}`);
        await this.#report({ failure: { time: clock.now(), message }, startedAt: undefined });
      }
      await clock.sleep(Math.max(0, Math.min(waitMs, WAIT_MS_MAX)), signal).catch(() => undefined);
    }
  }

  /** Creates a backup if one is due, and deletes old backups. Returns the time at which the next backup is due. */
  async #attempt(create: CreateBackup): Promise<number> {
    const { clock, everyMs, keep } = this.#options;
    const installation = await this.#state.installationId();
    let backups = await this.#list(installation);
    let time = backups.at(-1)?.time ?? -Infinity;
    if (time + everyMs <= clock.now()) {
      time = clock.now();
      await this.#report({ startedAt: time });
      await using backup = await create(this.#closing.signal);
      await this.#bucket.write(installation, time, backup);
      await this.#report({ startedAt: undefined });
      backups = await this.#list(installation);
    }
    // Backups that omit files never replace the last backup that has all files.
    const lastFull = backups.findLast(({ omitsFiles }) => !omitsFiles);
    for (const { name, url } of backups.slice(0, -keep).filter((backup) => backup !== lastFull)) {
      await this.#bucket.remove(name).catch((cause: unknown) => {
        throw new Error(`The old backup ${url} could not be deleted: ${errorSummary(cause)}`, { cause });
      });
    }
    return time + everyMs;
  }

  /**
   * Lists this installation's backups, oldest first. Ignores backups that are dated in the future because of a wrong clock.
   * They would otherwise suspend the schedule and displace newer backups.
   */
  async #list(installation: string): Promise<readonly StoredBackup[]> {
    const all = await this.#bucket.list();
    const now = this.#options.clock.now();
    const own = all.filter((backup) => backup.installation === installation && backup.time <= now);
    const last = own.at(-1);
    await this.#report({ last: last && { url: last.url, time: last.time, omitsFiles: last.omitsFiles } });
    return own;
  }

  /** Updates the status. Never rejects, because a full disk must not stop the schedule. */
  async #report(change: Partial<BackupStatus>): Promise<void> {
    const { onWarning } = this.#options;
    this.#status = { ...this.#status, ...change };
    await this.#state
      .writeStatus(this.#status)
      .catch((error: unknown) =>
        onWarning(`Could not save the status of scheduled backups: ${errorSummary(error)}`),
      );
  }
}
