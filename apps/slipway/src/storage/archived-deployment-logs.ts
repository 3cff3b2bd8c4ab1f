import { existsSync, linkSync, rmSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";

import type { SlipwayDb } from "../database/database.ts";
import { deleteRecord, getRecord, putRecord } from "../database/named-records.ts";
import type { BlobStore } from "../model/interfaces/blobs.ts";
import type { Leadership } from "../model/interfaces/leadership.ts";
import type { LogSegment } from "../model/interfaces/log-archive.ts";
import { logTimesPath } from "../processes/log-times.ts";
import {
  LOGS_PREFIX,
  downloadSegment,
  listChunks,
  listLogFiles,
  measureSegment,
  uploadChunk,
  type LogIndex,
  type StoredSegment,
} from "./log-chunks.ts";

/** A log keeps its two newest segments, like a local log, and older ones within these limits. */
const LOG_BYTES_MAX = 20 * 1024 * 1024;
const SEGMENTS_MAX = 50;
/** A deployment keeps the positions of its most recently active writers. */
const POSITIONS_MAX = 1_000;
const EMPTY_INDEX: LogIndex = { segments: [], positions: [] };

export interface LogStorage {
  readonly database: SlipwayDb;
  readonly blobs: BlobStore;
  readonly leadership: Leadership;
  /** Has one subdirectory per deployment. It must be empty when this process starts to lead. */
  readonly directory: string;
}

interface Segment extends StoredSegment {
  /** Present if this process writes the segment. */
  readonly inode?: string;
}

/**
 * The logs of one deployment, on disk and in the store.
 *
 * Crash argument: chunks are uploaded before the index lists them, and deleted after it no longer does. Segment IDs contain
 * the leader's epoch, so a former leader cannot overwrite a successor's chunks, and it cannot commit an index.
 */
export class ArchivedDeploymentLogs {
  /** The keys that may exist in the store. `save` deletes those that the index does not list. */
  readonly keys = new Set<string>();
  readonly #deployment: string;
  readonly #storage: LogStorage;
  readonly #directory: string;
  readonly #nextId: () => string;
  /** Oldest first. */
  #segments: readonly Segment[] = [];
  #positions = new Map<string, string>();
  #committed = EMPTY_INDEX;
  #loading: Promise<void> | undefined = undefined;
  #lock: Promise<unknown> = Promise.resolve();
  /** A save that has not started yet. Further callers share it, so they cannot pile up during an outage. */
  #queuedSave: Promise<void> | undefined = undefined;

  constructor(deployment: string, storage: LogStorage, nextId: () => string) {
    this.#deployment = deployment;
    this.#storage = storage;
    this.#directory = join(storage.directory, deployment);
    this.#nextId = nextId;
  }

  /** Reads what earlier leaders have recorded. Idempotent. */
  load(): Promise<void> {
    return (this.#loading ??= getRecord<LogIndex>(
      this.#storage.database.read,
      LOGS_PREFIX + this.#deployment,
    ).then(
      (index = EMPTY_INDEX) => {
        this.#committed = index;
        this.#segments = [...index.segments, ...this.#segments];
        this.#positions = new Map([...index.positions, ...this.#positions]);
        for (const key of this.#committedKeys()) this.keys.add(key);
      },
      (error: unknown) => {
        this.#loading = undefined;
        throw error;
      },
    ));
  }

  position(writer: string): string | undefined {
    return this.#positions.get(writer);
  }

  setPosition(writer: string, position: string): void {
    this.#positions.delete(writer);
    this.#positions.set(writer, position);
    if (this.#positions.size > POSITIONS_MAX)
      this.#positions.delete(this.#positions.keys().next().value ?? "");
  }

  /** Returns the segments of all logs, newest first. */
  segments(): readonly (LogSegment & Pick<Segment, "source">)[] {
    this.#scan();
    return this.#segments.map(({ id, source }) => ({ id, source, path: this.#path(id) })).toReversed();
  }

  /** Downloads the segments of one log that earlier leaders wrote. */
  async download(source: string): Promise<void> {
    await this.load();
    const missing = (): readonly Segment[] =>
      this.#segments.filter((segment) => segment.source === source && !existsSync(this.#path(segment.id)));
    if (missing().length === 0) return;
    await this.#withLock(async () => {
      for (const segment of missing()) {
        await mkdir(this.#directory, { recursive: true });
        await downloadSegment(
          this.#storage.blobs,
          listChunks(this.#deployment, segment),
          this.#path(segment.id),
        );
      }
    });
  }

  /** Stores everything that was written before this call. */
  save(): Promise<void> {
    return (this.#queuedSave ??= this.#withLock(async () => {
      this.#queuedSave = undefined;
      await this.load();
      // Writers run in this process, so sizes and positions that are read in the same tick match.
      this.#scan();
      this.#dropOldSegments();
      const segments = this.#segments.map(({ id, source, bytes }) => ({ id, source, bytes }));
      if (!isDeepStrictEqual(segments, this.#committed.segments))
        await this.#commit({ segments, positions: [...this.#positions] });
      await this.#deleteUnlistedChunks();
    }));
  }

  /** Deletes the index and the local files. The next `save` deletes the chunks. */
  clear(): Promise<void> {
    return this.#withLock(async () => {
      await this.load();
      await this.#storage.database.change((change) => deleteRecord(change, LOGS_PREFIX + this.#deployment));
      this.#committed = EMPTY_INDEX;
      this.#segments = [];
      this.#positions.clear();
      rmSync(this.#directory, { recursive: true, force: true });
    });
  }

  get isEmpty(): boolean {
    return (
      this.keys.size + this.#segments.length + this.#positions.size === 0 && !existsSync(this.#directory)
    );
  }

  /** Makes each new file a segment. A hard link gives it a name that survives rotation, and prevents reuse of its inode. */
  #scan(): void {
    for (const { source, path, inode } of listLogFiles(this.#directory)) {
      let id = this.#segments.find((segment) => segment.inode === inode)?.id;
      if (id === undefined) {
        id = this.#nextId();
        linkSync(path, this.#path(id));
        this.#segments = [...this.#segments, { id, source, inode, bytes: measureSegment(path) }];
      }
      const [times, link] = [logTimesPath(path), logTimesPath(this.#path(id))];
      if (!existsSync(link) && existsSync(times)) linkSync(times, link);
    }
    this.#segments = this.#segments.map((segment) =>
      segment.inode === undefined ? segment : { ...segment, bytes: measureSegment(this.#path(segment.id)) },
    );
  }

  #dropOldSegments(): void {
    for (const log of Map.groupBy(this.#segments, ({ source }) => source).values()) {
      let total = 0;
      for (const [index, { id, bytes }] of log.toReversed().entries()) {
        total += Math.max(bytes.text, bytes.times);
        if (index < 2 || (index < SEGMENTS_MAX && total <= LOG_BYTES_MAX)) continue;
        this.#segments = this.#segments.filter((segment) => segment.id !== id);
        for (const path of [this.#path(id), logTimesPath(this.#path(id))]) rmSync(path, { force: true });
      }
    }
  }

  async #commit(index: LogIndex): Promise<void> {
    const { blobs, database } = this.#storage;
    const stored = this.#committedKeys();
    for (const segment of index.segments) {
      for (const chunk of listChunks(this.#deployment, segment).filter(({ key }) => !stored.has(key))) {
        this.keys.add(chunk.key);
        await uploadChunk(blobs, this.#path(segment.id), chunk);
      }
    }
    await database.change((change) => putRecord(change, LOGS_PREFIX + this.#deployment, index));
    this.#committed = index;
  }

  async #deleteUnlistedChunks(): Promise<void> {
    const listed = this.#committedKeys();
    const unlisted = [...this.keys].filter((key) => !listed.has(key));
    // If this process still leads, none of these keys is a successor's, so even a delayed request is harmless.
    if (unlisted.length > 0) await this.#storage.leadership.confirm();
    for (const key of unlisted) {
      await this.#storage.blobs.delete(key);
      this.keys.delete(key);
    }
  }

  #committedKeys(): ReadonlySet<string> {
    const chunks = this.#committed.segments.flatMap((segment) => listChunks(this.#deployment, segment));
    return new Set(chunks.map(({ key }) => key));
  }

  #path(id: string): string {
    return join(this.#directory, `${id.replace(":", "-")}.segment`);
  }

  #withLock(work: () => Promise<void>): Promise<void> {
    const result = this.#lock.then(work);
    this.#lock = result.catch(() => undefined);
    return result;
  }
}
