import { join } from "node:path";

import { pwriteAll, type Disk, type DiskFile } from "./disk.ts";
import type { Crc32 } from "./frame.ts";
import { encodeSegmentHeader, segmentFileName, spareSegmentFileName, type SegmentHeader } from "./segment.ts";

const ZEROS_BYTES = 256 * 1024;

/**
 * A file that can become the next segment: either a new file that is being zero-filled, or a trimmed segment. Preallocating
 * the file makes syncs cheaper, because appends do not change its size. Preallocation also detects a full disk before a
 * batch needs the space.
 */
export class SpareSegment {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #path: string;
  readonly #file: DiskFile;
  readonly #isReused: boolean;
  #filled: number;

  private constructor(disk: Disk, directory: string, path: string, file: DiskFile, reusedBytes: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#path = path;
    this.#file = file;
    this.#isReused = reusedBytes > 0;
    this.#filled = reusedBytes;
  }

  /** Creates an empty spare. `number` must not have been used by an earlier spare in this process. */
  static create(disk: Disk, directory: string, number: number): SpareSegment {
    const path = join(directory, spareSegmentFileName(number));
    return new SpareSegment(disk, directory, path, disk.open(path, "create"), 0);
  }

  /**
   * Turns a segment that the log no longer needs into a spare by renaming it. If the file's size is not `bytes`, leaves it
   * unchanged and returns undefined.
   *
   * The caller must sync the directory before using the spare. Otherwise a power cut could restore the segment's old name
   * with another segment's contents.
   */
  static reuse(
    disk: Disk,
    directory: string,
    segment: string,
    number: number,
    bytes: number,
  ): SpareSegment | undefined {
    const file = disk.open(join(directory, segment), "write");
    try {
      if (file.size() === bytes) {
        const path = join(directory, spareSegmentFileName(number));
        disk.rename(join(directory, segment), path);
        return new SpareSegment(disk, directory, path, file, bytes);
      }
    } catch (error) {
      file.close();
      throw error;
    }
    file.close();
    return undefined;
  }

  get filled(): number {
    return this.#filled;
  }

  /** Writes zeros up to `size`. If it throws for lack of space, `filled` is the size that was reached. */
  fill(size: number): void {
    const zeros = new Uint8Array(Math.min(ZEROS_BYTES, Math.max(0, size - this.#filled)));
    while (this.#filled < size) {
      const slice = zeros.subarray(0, Math.min(zeros.length, size - this.#filled));
      const written = this.#file.pwrite(slice, this.#filled);
      if (written <= 0)
        throw new Error(`Cannot extend ${this.#path}: nothing was written at ${this.#filled}`);
      this.#filled += written;
    }
  }

  datasync(): void {
    this.#file.datasync();
  }

  /**
   * Turns the file into a segment. `frames` holds the batches that are rewritten into it, directly after the header.
   *
   * Crash safety: until phase 3 completes, the file is only a spare, which the next open removes. Once it has the segment's
   * name, its contents are durable, because phase 2 came first. If a crash loses the name before the directory is synced,
   * the spare remains, and nothing in it was acknowledged.
   */
  promote(
    header: Omit<SegmentHeader, "capacity" | "isReused">,
    frames: Uint8Array,
    crc32: Crc32,
  ): PromotedSegment {
    const complete: SegmentHeader = { ...header, capacity: this.#filled, isReused: this.#isReused };
    const fileName = segmentFileName(complete);

    // 1. Write the contents.
    const encoded = encodeSegmentHeader(complete, crc32);
    pwriteAll(this.#file, encoded, 0);
    if (frames.length > 0) pwriteAll(this.#file, frames, encoded.length);

    // 2. Make the contents durable.
    this.#file.datasync();

    // 3. Give the file its segment name.
    this.#disk.rename(this.#path, join(this.#directory, fileName));

    return { file: this.#file, header: complete, fileName };
  }

  /**
   * Deletes the file. If another program prevents the deletion, the file is deleted at the next start instead. The log does
   * not depend on spares.
   */
  discard(): void {
    this.#file.close();
    try {
      this.#disk.unlink(this.#path);
    } catch {
      // The file takes up space until the next start.
    }
  }

  close(): void {
    this.#file.close();
  }
}

/** A spare that has become a segment. The caller must sync the directory before writing to the file. */
export type PromotedSegment = {
  readonly file: DiskFile;
  readonly header: SegmentHeader;
  readonly fileName: string;
};
