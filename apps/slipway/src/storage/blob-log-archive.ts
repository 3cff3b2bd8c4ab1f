import { readdir } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { setImmediate as nextTick } from "node:timers/promises";

import { errorSummary } from "../model/error-messages.ts";
import type { LogArchive, LogSegment } from "../model/interfaces/log-archive.ts";
import { ignoreMissingFile } from "../secrets/private-files.ts";
import { ArchivedDeploymentLogs, type LogStorage } from "./archived-deployment-logs.ts";
import { LOGS_PREFIX } from "./log-chunks.ts";

const SAVE_INTERVAL_MS = 5_000;
/** How long builds, releases, readers and a shutdown wait for the store. The work continues in the background. */
const WAIT_MS_MAX = 2_000;
const KEYS_PER_TICK = 5_000;

/** Copies the deployment logs of a leader to the blob store, and provides those of earlier leaders. */
export class BlobLogArchive implements LogArchive {
  readonly directory: string;
  readonly #storage: LogStorage;
  readonly #onWarning: (message: string) => void;
  readonly #waitMsMax: number;
  readonly #deployments = new Map<string, ArchivedDeploymentLogs>();
  #timer: NodeJS.Timeout | undefined = undefined;
  #segmentCount = 0;
  #hasListedStore = false;
  #hasWarned = false;
  #isClosed = false;

  constructor(storage: LogStorage, onWarning: (message: string) => void, waitMsMax: number = WAIT_MS_MAX) {
    this.directory = storage.directory;
    this.#storage = storage;
    this.#onWarning = onWarning;
    this.#waitMsMax = waitMsMax;
  }

  /** Saves periodically until `close`. */
  start(): void {
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => void this.saveAll().then(() => this.start()), SAVE_INTERVAL_MS).unref();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#waitBriefly(this.saveAll());
  }

  setPosition(path: string, writer: string, position: string): void {
    this.#logsAt(path).setPosition(writer, position);
  }

  async position(path: string, writer: string): Promise<string | undefined> {
    await this.#waitBriefly(this.download(path));
    const logs = this.#logsAt(path);
    await logs.load();
    return logs.position(writer);
  }

  flush(path: string): Promise<void> {
    return this.flushDeployment(basename(dirname(path)));
  }

  flushDeployment(deployment: string): Promise<void> {
    return this.#waitBriefly(this.saveDeployment(deployment));
  }

  /** Unlike `flushDeployment`, resolves only once the output is stored. */
  saveDeployment(deployment: string): Promise<void> {
    return this.#logsOf(deployment).save();
  }

  segments(path: string): readonly LogSegment[] {
    return this.#logsAt(path)
      .segments()
      .filter(({ source }) => source === basename(path, ".log"));
  }

  /** Makes all segments of a log readable. Throws `StoreUnavailableError` instead of leaving some out. */
  download(path: string): Promise<void> {
    return this.#logsAt(path).download(basename(path, ".log"));
  }

  /** Returns the source name of each of a deployment's segments. */
  async sources(deployment: string): Promise<readonly string[]> {
    const logs = this.#logsOf(deployment);
    await logs.load();
    return logs.segments().map(({ source }) => source);
  }

  /** Deletes a deployment's logs. If the store is unavailable, a later `saveAll` deletes the chunks. */
  async remove(deployment: string): Promise<void> {
    await this.#logsOf(deployment).clear();
    await this.flushDeployment(deployment);
  }

  /** Stores all new output, and deletes the chunks that no index lists, including those left by a crash. Never rejects. */
  async saveAll(): Promise<void> {
    const errors: unknown[] = [];
    await this.#findDeployments().catch((error: unknown) => errors.push(error));
    for (const [deployment, logs] of this.#deployments) {
      try {
        await logs.save();
        if (logs.isEmpty) this.#deployments.delete(deployment);
      } catch (error) {
        if (!this.#hasWarned && !this.#isClosed)
          this.#onWarning(
            `Could not store the logs of ${deployment}: ${errorSummary(error)} Slipway keeps retrying.`,
          );
        this.#hasWarned = true;
        errors.push(error);
      }
      await nextTick();
    }
    if (errors.length === 0) this.#hasWarned = false;
  }

  async #findDeployments(): Promise<void> {
    for (const name of (await readdir(this.directory).catch(ignoreMissingFile)) ?? []) this.#logsOf(name);
    if (this.#hasListedStore || this.#isClosed) return;
    for (const [index, key] of (await this.#storage.blobs.list(LOGS_PREFIX)).entries()) {
      this.#logsAt(key).keys.add(key);
      if (index % KEYS_PER_TICK === 0) await nextTick();
    }
    this.#hasListedStore = true;
  }

  #logsAt(path: string): ArchivedDeploymentLogs {
    return this.#logsOf(basename(dirname(path)));
  }

  #logsOf(deployment: string): ArchivedDeploymentLogs {
    const nextId = (): string => `${this.#storage.leadership.epoch}:${++this.#segmentCount}`;
    const logs =
      this.#deployments.get(deployment) ?? new ArchivedDeploymentLogs(deployment, this.#storage, nextId);
    this.#deployments.set(deployment, logs);
    return logs;
  }

  /** Ignores errors, because `saveAll` retries and reports failed saves, and readers retry failed downloads. */
  async #waitBriefly(work: Promise<void>): Promise<void> {
    const timeout = Promise.withResolvers<void>();
    const timer = setTimeout(timeout.resolve, this.#waitMsMax);
    await Promise.race([work.catch(() => undefined), timeout.promise]);
    clearTimeout(timer);
  }
}
