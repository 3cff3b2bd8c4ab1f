import { join } from "node:path";

import { errorMessage } from "../error-message.ts";
import { isOutOfSpace, pwriteAll } from "./disk.ts";
import { frameGroupBytes, type LogFrameGroup } from "./frame-group.ts";
import { encodeLogFrame, logFrameSize, SEAL_FRAME_BYTES } from "./frame.ts";
import type { ReadableSegment } from "./log-reader.ts";
import { LogFailedError } from "./log.ts";
import {
  openLogDirectory,
  type ActiveSegment,
  type LogOpenReport,
  type LogWriterOptions,
} from "./open-log-directory.ts";
import { FIRST_SEGMENT_BYTES, SEGMENT_HEADER_BYTES } from "./segment.ts";
import { SpareSegment } from "./spare-segment.ts";

/**
 * The maximum growth factor from one segment to the next. The first segment is small, so that a short-lived process writes
 * little.
 */
const GROWTH = 2;
/** Segments stop growing once one has lasted for this many checkpoints, because a larger one would only occupy more disk space. */
const TRIMS_PER_SEGMENT = 4;

/**
 * The next segment is zero-filled gradually, while the active segment is between `FILL_FROM` and `FILL_UNTIL` full. A batch
 * might have to wait for one slice of zeros to be written, so slices are large and infrequent. With 4 KiB batches, fewer
 * than one batch in a hundred waits.
 */
const FILL_FROM = 1 / 8;
const FILL_UNTIL = 7 / 8;
const FILL_SLICE_BYTES = 1024 * 1024;

/**
 * The maximum number of files kept for future segments, including the zero-filled one. By default, back-pressure
 * limits the log to about this many segments. A busy log therefore cycles through the same files and writes no more zeros.
 */
const SPARES_MAX = 8;
const NO_SPACE = Symbol("no space");

/**
 * The only writer of a log directory. It is synchronous: each call returns once its bytes are durable. It runs in the log's
 * thread, or in any thread in tests.
 *
 * After any failure other than a lack of space (see `isOutOfSpace`), the writer rejects all further work. A failed sync is
 * never retried, because the kernel might have dropped the bytes, in which case the retry would falsely report success.
 */
export class LogWriter {
  readonly epoch: number;
  readonly report: LogOpenReport;
  readonly #options: LogWriterOptions;
  #segments: readonly ReadableSegment[];
  #active: ActiveSegment;
  /** The next segment while it is being filled with zeros. */
  #spare: SpareSegment | undefined;
  /** Trimmed segments of the standard size, kept for reuse. No zeros are written while one is available. */
  #reusable: SpareSegment[] = [];
  #nextSequence: number;
  #nextSpare: number;
  #tail: number;
  #sealed: number;
  /** The position of the latest trim in this process. */
  #trimmed = -1;
  /** The number of trims since the active segment was started, and the growth factor for the next segment. */
  #trims = 0;
  #growth = GROWTH;
  /** If true, the next segment is not filled in advance, because the checkpoint needs the remaining space. */
  #spaceIsShort = false;
  #failure: LogFailedError | undefined;

  /** Recovers the log and durably starts a new epoch. */
  static open(options: LogWriterOptions): LogWriter {
    return new LogWriter(options);
  }

  private constructor(options: LogWriterOptions) {
    const opened = openLogDirectory(options);
    this.#options = options;
    this.#segments = opened.segments;
    this.#active = opened.active;
    this.#nextSequence = opened.active.header.sequence + 1;
    this.#nextSpare = this.#nextSequence;
    this.#tail = opened.tail;
    this.#sealed = opened.tail;
    this.epoch = opened.active.header.epoch;
    this.report = opened.report;
  }

  get tail(): number {
    return this.#tail;
  }

  /** The current segments. The array is replaced, never mutated, when segments are added or removed. */
  get segments(): readonly ReadableSegment[] {
    return this.#segments;
  }

  /**
   * Makes the group durable, or stores none of it and returns "full".
   *
   * Crash safety: the group is written to one segment, after all durable data, in sectors of its own. The group is not
   * acknowledged until phase 4 returns, so until then recovery might find all, part or none of it. After phase 4, its frames
   * are intact on disk, and the next frame, seal or segment header records that they were durable.
   */
  append(group: LogFrameGroup): "ok" | "full" {
    this.#requireUsable();
    const { epoch } = this;
    if (group.firstPosition !== this.#tail + 1) {
      throw new Error(
        `Cannot write position ${group.firstPosition} to the log: the next one is ${this.#tail + 1}`,
      );
    }
    const length = frameGroupBytes(group.payloadBytes);

    // 1. Make room for the group and for a seal after it.
    if (!this.#makeSpace(length)) return "full";

    // 2. Write the headers and checksums around the payloads.
    const active = this.#active;
    const durable = this.#tail;
    let position = this.#tail;
    let offset = 0;
    for (const payloadBytes of group.payloadBytes) {
      position += 1;
      const header = { kind: "batch", position, epoch, durable, payloadBytes } as const;
      encodeLogFrame(group.bytes, offset, header, active.header.nonce, this.#options.crc32);
      offset += logFrameSize(payloadBytes);
    }

    // 3. Write the group with one call.
    if (!this.#write(group.bytes.subarray(0, length))) return "full";

    // 4. Sync once.
    this.#run("sync", () => active.file.datasync());
    active.offset += length;
    this.#tail = position;
    return "ok";
  }

  /**
   * Writes a seal unless a later frame already proves that the last batch was durable. Called when the log has been idle
   * briefly. Without the seal, damage to the last batch would be indistinguishable from an unfinished write.
   */
  seal(): void {
    this.#requireUsable();
    if (this.#sealed === this.#tail) return;
    const active = this.#active;
    const bytes = new Uint8Array(SEAL_FRAME_BYTES);
    const position = this.#tail;
    const header = { kind: "seal", position, epoch: this.epoch, durable: position, payloadBytes: 0 } as const;
    encodeLogFrame(bytes, 0, header, active.header.nonce, this.#options.crc32);
    if (!this.#write(bytes)) return;
    this.#run("sync", () => active.file.datasync());
    active.offset += SEAL_FRAME_BYTES;
    this.#sealed = position;
  }

  /**
   * Zero-fills one slice of the next segment if a slice is due. Returns true if another slice is due. Called between
   * batches.
   */
  prepare(): boolean {
    this.#requireUsable();
    if (this.#spaceIsShort || this.#reusable.length > 0) return false;
    const { capacity } = this.#active.header;
    const size = Math.min(this.#options.segmentBytes, capacity * this.#growth);
    const progress = (this.#active.offset / capacity - FILL_FROM) / (FILL_UNTIL - FILL_FROM);
    const due = size * Math.min(1, progress);
    const filled = this.#spare?.filled ?? 0;
    const next = Math.min(size, filled + FILL_SLICE_BYTES);
    if (filled >= size || next > due) return false;

    const isDurable = this.#fillSpare(next) && this.#syncSpare();
    if (isDurable) return next + FILL_SLICE_BYTES <= due;
    this.#spaceIsShort = true;
    this.#discardSpare();
    return false;
  }

  /**
   * Frees disk space. Called when the log has been idle for a while. If the log needs none of its batches, it continues in a
   * segment of the opening size, as it does after a start. Otherwise it deletes all spare files but one.
   */
  shrink(): void {
    this.#requireUsable();
    if (this.#trimmed === this.#tail && this.#active.header.capacity > FIRST_SEGMENT_BYTES) {
      this.#discardSpares();
      if (this.#roll(0)) this.#trimIfPossible();
      this.#discardSpares();
    }
    if (this.#reusable.length === 0) return;
    this.#discardSpare();
    for (const spare of this.#reusable.splice(1)) this.#run("trim", () => spare.discard());
  }

  #trimIfPossible(): void {
    try {
      this.trim(this.#trimmed);
    } catch (error) {
      // The file stays part of the log. The next checkpoint's trim reports the cause.
      if (error instanceof LogFailedError) throw error;
    }
  }

  /** Deletes all spare files, and prepares no new ones until the log rolls over to a new file or is trimmed. */
  reclaimSpace(): void {
    this.#requireUsable();
    this.#spaceIsShort = true;
    this.#discardSpares();
  }

  /**
   * Removes the segments that hold only positions up to `upTo`, oldest first. The active segment is never removed. Each
   * removal is made durable before the next one, so that a crash never leaves a gap. It is also made durable before the file
   * is reused, so that a segment's name never refers to the contents of another segment.
   *
   * If a file can be neither reused nor removed, it stays part of the log. The log remains usable, and the thrown error
   * reports the cause.
   */
  trim(upTo: number): void {
    this.#requireUsable();
    this.#trimmed = upTo;
    this.#trims += 1;
    const { disk, directory } = this.#options;
    for (;;) {
      const [oldest, next] = this.#segments;
      if (oldest === undefined || next === undefined || next.firstPosition > upTo + 1) return;
      const spare = this.#reuse(oldest);
      if (spare === undefined) disk.unlink(join(directory, oldest.fileName));
      this.#segments = this.#segments.slice(1);
      this.#run("trim", () => disk.syncDirectory(directory));
      if (spare !== undefined) this.#reusable.push(spare);
      this.#spaceIsShort = false;
    }
  }

  /** Turns a segment into a spare, if a spare is needed and the file has the standard size. */
  #reuse({ fileName }: ReadableSegment): SpareSegment | undefined {
    const spares = this.#reusable.length + (this.#spare === undefined ? 0 : 1);
    if (this.#spaceIsShort || spares >= SPARES_MAX) return undefined;
    const { disk, directory, segmentBytes } = this.#options;
    try {
      return SpareSegment.reuse(disk, directory, fileName, this.#nextSpare++, segmentBytes);
    } catch {
      // This can fail if no descriptor is free, for example. The caller then tries to remove the file.
      return undefined;
    }
  }

  /** Closes the files and writes nothing. Recovery treats a closed log like one whose process died. */
  close(): void {
    this.#failure ??= new LogFailedError("Cannot use the log: it is closed");
    this.#active.file.close();
    this.#spare?.close();
    for (const spare of this.#reusable) spare.close();
  }

  /** Ensures that `length` bytes and a seal fit after the active offset. Returns false if the disk is full. */
  #makeSpace(length: number): boolean {
    const { capacity } = this.#active.header;
    return this.#active.offset + length + SEAL_FRAME_BYTES <= capacity || this.#roll(length);
  }

  /** Starts a new segment with room for at least `length` bytes and a seal. Returns false if the disk is full. */
  #roll(length: number): boolean {
    const { segmentBytes, directory, disk, crc32 } = this.#options;
    const needed = SEGMENT_HEADER_BYTES + length + SEAL_FRAME_BYTES;
    const size = Math.max(this.#spare?.filled ?? 0, needed, Math.min(segmentBytes, FIRST_SEGMENT_BYTES));

    // 1. Use a trimmed segment or a zero-filled file. The file may be smaller than desired if the disk is nearly full.
    const reused = needed <= segmentBytes ? this.#reusable[0] : undefined;
    if (reused === undefined && !this.#fillSpare(size) && (this.#spare?.filled ?? 0) < needed)
      return this.#outOfSpace();

    // 2. Give the file its header and name. Everything before its first position is durable, because groups never span
    //    segments.
    const spare = reused ?? this.#spare;
    if (spare === undefined) throw new Error("Cannot start a segment: no file was created for it");
    const firstPosition = this.#tail + 1;
    const { header: current } = this.#active;
    // If the current segment has no batch, the new one supersedes it, and the next open removes it.
    const previous = current.firstPosition < firstPosition ? current.sequence : current.previous;
    const header = {
      sequence: this.#nextSequence++,
      previous,
      firstPosition,
      epoch: this.epoch,
      durable: this.#tail,
      nonce: this.#options.nonce(),
    };
    const promoted = this.#unlessFull("roll", () => spare.promote(header, new Uint8Array(0), crc32));
    if (promoted === NO_SPACE) return this.#outOfSpace();
    if (reused === undefined) this.#spare = undefined;
    else this.#reusable.shift();

    // 3. Make the name durable before anything in the file is acknowledged.
    this.#run("roll", () => disk.syncDirectory(directory));

    // 4. Switch to the new segment. Its header proves that the last batch before it was durable.
    this.#growth = this.#trims < TRIMS_PER_SEGMENT ? GROWTH : 1;
    this.#trims = 0;
    this.#active.file.close();
    this.#active = { file: promoted.file, header: promoted.header, offset: SEGMENT_HEADER_BYTES };
    this.#segments = [...this.#segments, { fileName: promoted.fileName, firstPosition }];
    this.#spaceIsShort = false;
    return true;
  }

  #outOfSpace(): false {
    this.#discardSpares();
    return false;
  }

  #discardSpares(): void {
    this.#discardSpare();
    for (const spare of this.#reusable.splice(0)) this.#run("extend", () => spare.discard());
  }

  /** Grows the spare file to `size`. Returns false if the disk is full. */
  #fillSpare(size: number): boolean {
    const { disk, directory } = this.#options;
    const outcome = this.#unlessFull("extend", () => {
      this.#spare ??= SpareSegment.create(disk, directory, this.#nextSpare++);
      this.#spare.fill(size);
    });
    return outcome !== NO_SPACE;
  }

  /** Syncs each slice of zeros separately, so that no later sync has to write all of them. Returns false if the disk is full. */
  #syncSpare(): boolean {
    return this.#unlessFull("extend", () => this.#spare?.datasync()) !== NO_SPACE;
  }

  #discardSpare(): void {
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare !== undefined) this.#run("extend", () => spare.discard());
  }

  /**
   * Writes at the active offset. If the disk is full, resets the range to zeros and returns false.
   *
   * A copy-on-write file system can run out of space even within an existing file. The group's first frames might be
   * complete by then. If those frames were left in place, a later recovery would restore batches that were reported as not
   * stored.
   */
  #write(bytes: Uint8Array): boolean {
    const { file, offset } = this.#active;
    if (this.#unlessFull("write", () => pwriteAll(file, bytes, offset)) !== NO_SPACE) return true;
    this.#run("repair", () => {
      pwriteAll(file, new Uint8Array(bytes.length), offset);
      file.datasync();
    });
    return false;
  }

  /** Runs `step`, and returns `NO_SPACE` if it ran out of space. Any other failure is fatal to the log. */
  #unlessFull<T>(what: string, step: () => T): T | typeof NO_SPACE {
    try {
      return step();
    } catch (error) {
      if (isOutOfSpace(error)) return NO_SPACE;
      throw this.#fail(what, error);
    }
  }

  #run(what: string, step: () => void): void {
    try {
      step();
    } catch (error) {
      throw this.#fail(what, error);
    }
  }

  #fail(what: string, cause: unknown): LogFailedError {
    this.#failure = new LogFailedError(
      `The log in ${this.#options.directory} failed (${what}: ${errorMessage(cause)}). Unacknowledged writes may or may not be ` +
        "stored. The process must exit, and recovery at the next start will determine their outcome",
      { cause },
    );
    return this.#failure;
  }

  #requireUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}
