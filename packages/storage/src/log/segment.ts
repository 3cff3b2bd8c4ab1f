/**
 * A segment is one file of the log. It consists of the 512-byte header below, then frames, then zeros up to the end. In a
 * reused file, which previously held another segment, the frames are followed by old frames with a different nonce instead
 * of zeros. This is format 1. All numbers are little-endian.
 *
 *     0  magic "HFSG"            32  epoch, 8 bytes
 *     4  version, 1 byte         40  durable position when the segment was created, 8 bytes
 *     5  1 = reused, 1 byte      48  capacity: size of the file in bytes, 8 bytes
 *     6  header length, 2 bytes  56  nonce, 8 bytes
 *     8  sequence, 8 bytes       64  zero, 4 bytes
 *    16  previous, 8 bytes       68  crc32 of the header up to here
 *    24  first position, 8
 *
 * A file gets its segment name only once its header and initial contents are durable. A segment file with a bad header is
 * therefore damaged, and cannot be an unfinished write.
 *
 * History: 1 = first version.
 */

import { FRAME_ALIGNMENT, NONCE_BYTES, SEAL_FRAME_BYTES, getUint53, setUint53, type Crc32 } from "./frame.ts";

export const SEGMENT_VERSION = 1;
export const SEGMENT_HEADER_BYTES: number = FRAME_ALIGNMENT;

/** The minimum segment size: a header, one small frame and the space reserved for a seal. */
export const SEGMENT_BYTES_MIN: number = SEGMENT_HEADER_BYTES + FRAME_ALIGNMENT + SEAL_FRAME_BYTES;
/** Half of the log that triggers a checkpoint. With larger segments, more zeros are written before the first one is reused. */
export const SEGMENT_BYTES_DEFAULT: number = 16 * 1024 * 1024;

/**
 * The size of the first segment that is created when the log is opened. It is small because startup waits for it to be
 * zero-filled, and because every restart creates one.
 */
export const FIRST_SEGMENT_BYTES: number = 1024 * 1024;

const MAGIC = 0x47534648;
const ENCODED_BYTES = 72;
const HEADER_BYTES_MAX = 512;

export type SegmentHeader = {
  /** The sequence number of this file, counted over all files that the log has ever created. */
  readonly sequence: number;
  /** The sequence number of the segment that holds the preceding positions, or 0 for the very first segment. */
  readonly previous: number;
  readonly firstPosition: number;
  readonly epoch: number;
  /** All positions up to this one were durable, in this or earlier segments, before the file got its name. */
  readonly durable: number;
  readonly capacity: number;
  readonly nonce: Uint8Array;
  /** True if the file previously held another segment. The bytes after the last frame are then left over from that segment. */
  readonly isReused: boolean;
};

export type SegmentHeaderResult =
  | { readonly kind: "header"; readonly header: SegmentHeader }
  | { readonly kind: "damaged" }
  | { readonly kind: "unsupported"; readonly version: number };

export function encodeSegmentHeader(header: SegmentHeader, crc32: Crc32): Uint8Array {
  const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, MAGIC, true);
  view.setUint8(4, SEGMENT_VERSION);
  view.setUint8(5, header.isReused ? 1 : 0);
  view.setUint16(6, ENCODED_BYTES, true);
  setUint53(view, 8, header.sequence);
  setUint53(view, 16, header.previous);
  setUint53(view, 24, header.firstPosition);
  setUint53(view, 32, header.epoch);
  setUint53(view, 40, header.durable);
  setUint53(view, 48, header.capacity);
  bytes.set(header.nonce, 56);
  view.setUint32(68, crc32(bytes.subarray(0, 68)), true);
  return bytes;
}

/** Decodes a segment header. Never throws, whatever the bytes are. */
export function decodeSegmentHeader(bytes: Uint8Array, crc32: Crc32): SegmentHeaderResult {
  if (bytes.length < ENCODED_BYTES) return { kind: "damaged" };
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (view.getUint32(0, true) !== MAGIC) return { kind: "damaged" };

  const headerBytes = view.getUint16(6, true);
  if (headerBytes < 16 || headerBytes > HEADER_BYTES_MAX || headerBytes > bytes.length)
    return { kind: "damaged" };
  const checksum = view.getUint32(headerBytes - 4, true);
  if (crc32(bytes.subarray(0, headerBytes - 4)) !== checksum) return { kind: "damaged" };

  const version = view.getUint8(4);
  if (version !== SEGMENT_VERSION || headerBytes !== ENCODED_BYTES) return { kind: "unsupported", version };

  const sequence = getUint53(view, 8);
  const previous = getUint53(view, 16);
  const firstPosition = getUint53(view, 24);
  const epoch = getUint53(view, 32);
  const durable = getUint53(view, 40);
  const capacity = getUint53(view, 48);
  if (sequence === undefined || previous === undefined || firstPosition === undefined)
    return { kind: "damaged" };
  if (epoch === undefined || durable === undefined || capacity === undefined) return { kind: "damaged" };
  const nonce = bytes.slice(56, 56 + NONCE_BYTES);
  const isReused = view.getUint8(5) === 1;
  return {
    kind: "header",
    header: { sequence, previous, firstPosition, epoch, durable, capacity, nonce, isReused },
  };
}

export type SegmentName = { readonly sequence: number; readonly firstPosition: number };

/** Returns a segment's file name. The names sort by first position, then by age. */
export function segmentFileName(name: SegmentName): string {
  return `${String(name.firstPosition).padStart(16, "0")}-${String(name.sequence).padStart(8, "0")}.segment`;
}

export function parseSegmentFileName(fileName: string): SegmentName | undefined {
  const match = /^(\d{16})-(\d{8,16})\.segment$/.exec(fileName);
  if (match === null) return undefined;
  const firstPosition = Number(match[1]);
  const sequence = Number(match[2]);
  if (!Number.isSafeInteger(firstPosition) || !Number.isSafeInteger(sequence)) return undefined;
  return { firstPosition, sequence };
}

/** Returns the name of a file that is being prepared as the next segment. Such a file is useless after a crash. */
export function spareSegmentFileName(number: number): string {
  return `${String(number).padStart(8, "0")}.spare`;
}

export function isSpareSegmentFileName(fileName: string): boolean {
  return /^\d{8,16}\.spare$/.test(fileName);
}
