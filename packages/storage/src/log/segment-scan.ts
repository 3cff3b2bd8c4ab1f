import { preadAll, type DiskFile } from "./disk.ts";
import {
  decodeLogFrame,
  decodeFrameHeader,
  FRAME_ALIGNMENT,
  LOG_FRAME_HEADER_BYTES,
  logFrameSize,
  mayBeFrame,
  type Crc32,
  type LogFrameHeader,
  type FrameResult,
} from "./frame.ts";
import { SEGMENT_HEADER_BYTES, type SegmentHeader } from "./segment.ts";

/** The size of the read window. It is large enough to make reads cheap, but keeps startup from loading a whole segment. */
const WINDOW_BYTES = 1024 * 1024;
const ZEROS = new Uint8Array(64 * 1024);

/** Reads a file from start to end through a sliding window. A returned view is valid only until the next call. */
export class SegmentCursor {
  readonly #file: DiskFile;
  readonly #capacity: number;
  #window: Uint8Array = new Uint8Array(0);
  #start = 0;
  #length = 0;

  /** `capacity` is the size of the file. No larger buffer is ever allocated. */
  constructor(file: DiskFile, capacity: number) {
    this.#file = file;
    this.#capacity = capacity;
  }

  /** Returns `length` bytes from `offset`, or fewer at the end of the file. */
  view(offset: number, length: number): Uint8Array {
    const requested = Math.max(0, Math.min(length, this.#capacity - offset));
    if (offset < this.#start || offset + requested > this.#start + this.#length)
      this.#load(offset, requested);
    const from = offset - this.#start;
    return this.#window.subarray(from, Math.min(from + requested, this.#length));
  }

  /** Reads the frame at `offset`. Checks its length against the file before it reads the body. */
  frame(offset: number, nonce: Uint8Array, crc32: Crc32): FrameResult {
    const result = decodeFrameHeader(this.view(offset, FRAME_ALIGNMENT), 0, nonce, crc32);
    if (result.kind !== "header") return result;
    const length = logFrameSize(result.header.payloadBytes);
    if (offset + length > this.#capacity) return { kind: "torn" };
    return decodeLogFrame(this.view(offset, length), 0, nonce, crc32);
  }

  #load(offset: number, requested: number): void {
    const length = Math.min(Math.max(requested, WINDOW_BYTES), this.#capacity - offset);
    if (this.#window.length < length) this.#window = new Uint8Array(length);
    this.#start = offset;
    this.#length = preadAll(this.#file, this.#window.subarray(0, length), offset);
  }
}

/** An intact frame after an unreadable region. It proves that everything up to its `durable` position was durable. */
export type FrameAfterGap = { readonly offset: number; readonly position: number; readonly durable: number };

export type SegmentScan = {
  /** The position of the last batch in the initial run of intact frames, or `firstPosition - 1` if there is none. */
  readonly lastPosition: number;
  /** The offset at which the intact run ends. */
  readonly endOffset: number;
  /** The highest durable position recorded in a frame of the run, or 0 if there is none. */
  readonly durable: number;
  /**
   * True if a write after the run was interrupted. In a reused file, this is detectable only if a frame header survived.
   * Otherwise the remaining bytes look like the old contents.
   */
  readonly isTorn: boolean;
  /** The intact frame after the run that records the highest durable position. */
  readonly laterFrame: FrameAfterGap | undefined;
  /** The version of the frame at which the run ends, if that version is unsupported. */
  readonly unsupportedVersion: number | undefined;
};

/** Scans a whole segment file. Never throws because of the file's contents. */
export function scanSegment(file: DiskFile, segment: SegmentHeader, crc32: Crc32): SegmentScan {
  const cursor = new SegmentCursor(file, segment.capacity);
  let lastPosition = segment.firstPosition - 1;
  let endOffset = SEGMENT_HEADER_BYTES;
  let durable = 0;
  let unsupportedVersion: number | undefined;

  for (;;) {
    const result = cursor.frame(endOffset, segment.nonce, crc32);
    if (result.kind === "unsupported") unsupportedVersion = result.version;
    if (result.kind !== "frame") break;
    if (!continues(result.header, segment, lastPosition)) break;
    lastPosition = result.header.position;
    durable = Math.max(durable, result.header.durable);
    endOffset += logFrameSize(result.header.payloadBytes);
  }

  const { isBlank, laterFrame } = scanRemainder(cursor, endOffset, segment, crc32);
  const isTorn = segment.isReused ? laterFrame !== undefined : !isBlank;
  return { lastPosition, endOffset, durable, unsupportedVersion, isTorn, laterFrame };
}

function continues(frame: LogFrameHeader, segment: SegmentHeader, lastPosition: number): boolean {
  if (frame.epoch !== segment.epoch) return false;
  if (frame.kind === "seal") return frame.position === lastPosition && frame.durable <= frame.position;
  return frame.position === lastPosition + 1 && frame.durable < frame.position;
}

/**
 * Searches for frames after the intact run. Frames start at multiples of 512, and only those with this segment's nonce
 * count, so payload bytes cannot be mistaken for a frame.
 */
function scanRemainder(
  cursor: SegmentCursor,
  from: number,
  segment: SegmentHeader,
  crc32: Crc32,
): { isBlank: boolean; laterFrame: FrameAfterGap | undefined } {
  let isBlank = true;
  let laterFrame: FrameAfterGap | undefined;
  for (let start = from; start < segment.capacity; start += ZEROS.length) {
    const bytes = cursor.view(start, ZEROS.length);
    if (isZero(bytes)) continue;
    isBlank = false;

    for (let at = 0; at < bytes.length; at += FRAME_ALIGNMENT) {
      if (!mayBeFrame(bytes, at)) continue;
      const header = bytes.subarray(at, at + LOG_FRAME_HEADER_BYTES);
      const result = decodeFrameHeader(header, 0, segment.nonce, crc32);
      if (result.kind !== "header" || result.header.epoch !== segment.epoch) continue;
      const { position, durable } = result.header;
      if (laterFrame === undefined || durable > laterFrame.durable)
        laterFrame = { offset: start + at, position, durable };
    }
  }
  return { isBlank, laterFrame };
}

function isZero(bytes: Uint8Array): boolean {
  return Buffer.compare(bytes, ZEROS.subarray(0, bytes.length)) === 0;
}
