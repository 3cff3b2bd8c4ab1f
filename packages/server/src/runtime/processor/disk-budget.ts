/**
 * Measures the stored data, and divides the disk budget.
 *
 * The budget may delete only completed invocations and *evictable* streams. All other data is *protected*. Protected data
 * takes at most half of the budget from them, so that its growth cannot erase all history before an operator has reacted.
 */

import {
  isStreamEvictable,
  isStreamTrimOverdue,
  type ApplyOutcome,
  type Tables,
  type TrimStreamsRecord,
} from "@holdfast/engine";
import type { StorageUsage } from "@holdfast/protocol";
import type { CheckpointStore } from "@holdfast/storage";

import type { Clock } from "../../base/index.ts";

/** The number of rows that are read between two pauses, and the number of streams in one record. */
const STEP_ROWS = 100;
/** The number of oldest evictable streams that one scan remembers. */
const CANDIDATES_MAX = 10_000;
/** A scan is followed by a break of this multiple of its duration, up to `BREAK_MS_MAX`. */
const BREAK_FACTOR = 50;
const BREAK_MS_MAX = 15 * 60_000;
const LAST_KEY = "\u{10FFFF}";

export type DiskBudgetDeps = {
  readonly clock: Clock;
  readonly tables: Tables;
  readonly store: CheckpointStore;
  /** 0 means no budget. */
  readonly budgetBytes: number;
  readonly propose: (record: TrimStreamsRecord) => Promise<ApplyOutcome>;
  readonly pause: () => Promise<void> | undefined;
};

type Candidate = { readonly key: string; readonly bytes: number; readonly writtenAt: number };
type Streams = { bytes: number; evictableBytes: number; candidates: Candidate[] };

export class DiskBudget {
  readonly #deps: DiskBudgetDeps;
  #streams: Streams = { bytes: 0, evictableBytes: 0, candidates: [] };
  #others = { stateBytes: 0, listBytes: 0, eventBytes: 0 };
  /** The earliest start of the next scan, from `Clock.elapsed`. Infinite during a scan. */
  #nextScanAt = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(deps: DiskBudgetDeps) {
    this.#deps = deps;
  }

  /** The sizes as of the latest scan. Those of invocations, state and events also lag by a checkpoint. */
  get usage(): StorageUsage {
    const { bytes: streamBytes, evictableBytes } = this.#streams;
    const { stateBytes, listBytes, eventBytes } = this.#others;
    return {
      invocationBytes: this.#deps.store.completedBytes(),
      ...this.#others,
      streamBytes,
      protectedBytes: stateBytes + listBytes + eventBytes + streamBytes - evictableBytes,
    };
  }

  /** Returns the size above which completed invocations are removed. */
  invocationBytesMax(): number {
    const shared = this.#sharedBytes();
    return shared - Math.min(this.#streams.evictableBytes, shared / 2);
  }

  /** Invocations and evictable streams are each entitled to half of this, and to the part that the other does not use. */
  #sharedBytes(): number {
    const { budgetBytes } = this.#deps;
    if (budgetBytes === 0 || budgetBytes === Infinity) return Number.MAX_SAFE_INTEGER;
    return budgetBytes - Math.min(this.usage.protectedBytes, budgetBytes / 2);
  }

  /** Measures the data and removes streams, unless the previous scan is running or too recent. Never rejects. */
  async scanIfDue(): Promise<void> {
    const { clock } = this.#deps;
    const startedAt = clock.elapsed();
    if (startedAt < this.#nextScanAt || this.#closed) return;
    this.#nextScanAt = Infinity;
    let isFinished = false;
    try {
      await this.#scan();
      isFinished = await this.#evict();
    } catch {
      // A proposal was rejected or the engine has stopped. The store reports damage itself. The next scan starts over.
    }
    const breakMs = Math.min(BREAK_MS_MAX, (clock.elapsed() - startedAt) * BREAK_FACTOR);
    this.#nextScanAt = clock.elapsed() + (isFinished ? breakMs : 0);
  }

  /** Measures the data once, and removes nothing. Never rejects. */
  async measure(): Promise<void> {
    // The engine may stop during the scan, and the store reports damage itself.
    await this.#scan(false).catch(() => undefined);
  }

  close(): void {
    this.#closed = true;
  }

  async #scan(trims = true): Promise<void> {
    const stateBytes = await this.#storedBytes("objects", "");
    let eventBytes = 0;
    for (const prefix of ["events/", "batches/", "expired-events/"])
      eventBytes += await this.#storedBytes("meta", prefix);
    let [listBytes, count] = [0, 0];
    for (const [, { bytes }] of this.#deps.tables.sequences.lists.each("lists/", "lists0")) {
      listBytes += bytes;
      if (++count % STEP_ROWS === 0) await this.#pause();
    }
    this.#streams = await this.#scanStreams(trims);
    this.#others = { stateBytes, listBytes, eventBytes };
  }

  async #storedBytes(table: "objects" | "meta", prefix: string): Promise<number> {
    let total = 0;
    for (let after = prefix; ;) {
      const rows = this.#deps.store.sizes(table, after, prefix + LAST_KEY, STEP_ROWS);
      for (const [key, bytes] of rows) [after, total] = [key, total + key.length + bytes];
      if (rows.length < STEP_ROWS) return total;
      await this.#pause();
    }
  }

  /** With `trims`, also trims the streams whose timers predate lower default limits. */
  async #scanStreams(trims: boolean): Promise<Streams> {
    const { tables, clock } = this.#deps;
    const streams: Streams = { bytes: 0, evictableBytes: 0, candidates: [] };
    const overdue: string[] = [];
    let count = 0;
    for (const [key, row] of tables.sequences.streams.each("streams/", "streams0")) {
      const { bytes, pages } = row;
      streams.bytes += bytes;
      if (trims && isStreamTrimOverdue({ tables, at: clock.now() }, row)) overdue.push(key);
      if (isStreamEvictable(row) && bytes > 0) {
        streams.evictableBytes += bytes;
        streams.candidates.push({ key, bytes, writtenAt: pages.at(-1)?.lastAt ?? 0 });
        if (streams.candidates.length === 2 * CANDIDATES_MAX)
          streams.candidates = oldestOf(streams.candidates);
      }
      if (overdue.length === STEP_ROWS) await this.#trim(overdue.splice(0), "retention");
      if (++count % STEP_ROWS === 0) await this.#pause();
    }
    if (overdue.length > 0) await this.#trim(overdue, "retention");
    return streams;
  }

  /** Deletes the least recently written streams that exceed their share. Returns false if it ran out of candidates. */
  async #evict(): Promise<boolean> {
    const { tables, store } = this.#deps;
    const streams = this.#streams;
    const shared = this.#sharedBytes();
    const bytesMax = shared - Math.min(store.completedBytes(), shared / 2);
    const candidates = streams.evictableBytes > bytesMax ? oldestOf(streams.candidates) : [];
    streams.candidates = [];
    const keys: string[] = [];
    for (const [index, { key, bytes }] of candidates.entries()) {
      if (streams.evictableBytes <= bytesMax) break;
      streams.evictableBytes -= bytes;
      // A stream that has changed since the scan is left to the next one.
      if (tables.sequences.streams.get(key)?.bytes === bytes) {
        keys.push(key);
        streams.bytes -= bytes;
      }
      if ((index + 1) % STEP_ROWS === 0) await this.#trim(keys.splice(0), "budget");
    }
    if (keys.length > 0) await this.#trim(keys, "budget");
    return streams.evictableBytes <= bytesMax;
  }

  async #trim(keys: readonly string[], cause: TrimStreamsRecord["cause"]): Promise<void> {
    await this.#deps.propose({ kind: "trim-streams", keys, cause });
    await this.#pause();
  }

  /** Throws once the engine has stopped, because its store may be closed. */
  async #pause(): Promise<void> {
    await this.#deps.pause();
    if (this.#closed) throw new Error("The engine has stopped");
  }
}

function oldestOf(candidates: readonly Candidate[]): Candidate[] {
  return candidates.toSorted((a, b) => a.writtenAt - b.writtenAt).slice(0, CANDIDATES_MAX);
}
