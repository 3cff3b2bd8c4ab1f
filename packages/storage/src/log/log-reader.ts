import { join } from "node:path";

import { systemErrorCode, preadAll, type Disk, type DiskFile } from "./disk.ts";
import { logFrameSize, type Crc32 } from "./frame.ts";
import { LogTrimmedError, type LogBatch } from "./log.ts";
import { logCorruptError } from "./recover.ts";
import { SegmentCursor } from "./segment-scan.ts";
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES, type SegmentHeader } from "./segment.ts";

/** A segment as readers see it. Its last position is one less than the next segment's first position. */
export type ReadableSegment = { readonly fileName: string; readonly firstPosition: number };

export type LogReadOptions = {
  readonly disk: Disk;
  readonly directory: string;
  readonly crc32: Crc32;
  /** The segments as of the start of the read, oldest first. */
  readonly segments: readonly ReadableSegment[];
  readonly from: number;
  /** The last position to read. It must be durable. */
  readonly to: number;
  /** Returns the oldest remaining position. Called when a file has been removed during the read. */
  readonly head: () => number;
};

/** Yields the batches `from` to `to`, verifying them again as they are read. Each payload is a separate copy. */
export function* readLogBatches(options: LogReadOptions): Generator<LogBatch, void, undefined> {
  const { disk, directory, crc32, segments, from, to } = options;
  for (const [index, entry] of segments.entries()) {
    const lastPosition = Math.min(to, (segments[index + 1]?.firstPosition ?? Infinity) - 1);
    if (lastPosition < from || lastPosition < entry.firstPosition) continue;

    const path = join(directory, entry.fileName);
    const file = openSegment(disk, path, from, options.head);
    try {
      yield* readSegment({ file, path, crc32, from, firstPosition: entry.firstPosition, lastPosition });
    } catch (error) {
      // A segment's file is renamed before it is reused, so a missing name means that the segment was trimmed.
      const isGone = !disk.list(directory).includes(entry.fileName);
      throw isGone ? new LogTrimmedError(from, options.head()) : error;
    } finally {
      file.close();
    }
  }
}

function openSegment(disk: Disk, path: string, from: number, head: () => number): DiskFile {
  try {
    return disk.open(path, "read");
  } catch (error) {
    if (systemErrorCode(error) === "ENOENT" && head() > from) throw new LogTrimmedError(from, head());
    throw error;
  }
}

type SegmentRead = {
  readonly file: DiskFile;
  readonly path: string;
  readonly crc32: Crc32;
  readonly from: number;
  readonly firstPosition: number;
  readonly lastPosition: number;
};

function* readSegment(read: SegmentRead): Generator<LogBatch, void, undefined> {
  const { file, path, crc32, from, firstPosition, lastPosition } = read;
  const header = readHeader(file, path, crc32, from);
  // The file may have been reused for another segment since it was opened.
  if (header.firstPosition !== firstPosition) throw corruptionError(path, 0, from);
  const cursor = new SegmentCursor(file, header.capacity);
  let position = header.firstPosition - 1;
  let offset = SEGMENT_HEADER_BYTES;
  while (position < lastPosition) {
    const result = cursor.frame(offset, header.nonce, crc32);
    const expected = result.kind === "frame" && result.header.kind === "seal" ? position : position + 1;
    if (result.kind !== "frame" || result.header.position !== expected) {
      throw corruptionError(path, offset, position + 1);
    }
    offset += logFrameSize(result.header.payloadBytes);
    if (result.header.kind === "seal") continue;
    position = expected;
    if (position >= from) yield { position, payload: result.payload.slice() };
  }
}

function readHeader(file: DiskFile, path: string, crc32: Crc32, from: number): SegmentHeader {
  const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
  const length = preadAll(file, bytes, 0);
  const result = decodeSegmentHeader(bytes.subarray(0, length), crc32);
  if (result.kind !== "header") throw corruptionError(path, 0, from);
  return result.header;
}

function corruptionError(file: string, offset: number, position: number): Error {
  const witness = "this process read or wrote it after opening the log";
  return logCorruptError("a batch cannot be read", { file, offset, position, witness });
}
