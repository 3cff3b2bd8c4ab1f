/**
 * A frame is the layout of one batch in a segment file. This is format 1. All numbers are little-endian.
 *
 *     0  magic "HFFR"            24  epoch, 8 bytes
 *     4  version, 1 byte         32  durable position known when written, 8 bytes
 *     5  kind, 1 byte            40  segment nonce, 8 bytes
 *     6  header length, 2 bytes  48  zero, 8 bytes
 *     8  payload length, 4       56  zero, 4 bytes
 *    12  zero, 4 bytes           60  crc32 of the header up to here
 *    16  position, 8 bytes       64  payload, crc32 of header and payload, zeros up to the next multiple of 512
 *
 * Every later version must keep the magic, version, kind, header length and nonce at these offsets, and a checksum in the
 * last four bytes of the header.
 *
 * The header has its own checksum so that a damaged length is detected before it is used. The nonce ties a frame to its
 * segment file, so that leftover bytes from an older file cannot pass as a frame of this one, even if a caller chose those
 * bytes. The durable position distinguishes an unfinished write from damage (recover.ts). A frame starts at a multiple of
 * 512 so that a sector that holds an acknowledged frame is never written again. A power cut during a write can therefore
 * affect only other sectors.
 *
 * History: 1 = first version.
 */
export const FRAME_VERSION = 1;
export const LOG_FRAME_HEADER_BYTES = 64;
export const FRAME_TRAILER_BYTES = 4;
export const FRAME_ALIGNMENT = 512;
export const NONCE_BYTES = 8;

/** The maximum payload size. It keeps the frame length within an unsigned 32-bit number and a single buffer. */
export const LOG_PAYLOAD_BYTES_MAX: number = 1024 * 1024 * 1024;

const MAGIC = 0x52464648;
const FIRST_BYTE = MAGIC & 0xff;
const KIND_BATCH = 1;
const KIND_SEAL = 2;
const NONCE_AT = 40;
/** The minimum header size. In every format version, the header has a nonce and a checksum. */
const HEADER_BYTES_MIN = NONCE_AT + NONCE_BYTES + 4;
const HEADER_BYTES_MAX = 512;

/** The checksum function, which is injected. Production uses zlib's. */
export type Crc32 = (bytes: Uint8Array, value?: number) => number;

export type LogFrameHeader = {
  /** A seal has no payload and no position of its own. It repeats the position of the preceding batch. */
  readonly kind: "batch" | "seal";
  readonly position: number;
  readonly epoch: number;
  /** Every position up to this one was durable when the frame was written. */
  readonly durable: number;
  readonly payloadBytes: number;
};

export type FrameHeaderResult =
  | { readonly kind: "header"; readonly header: LogFrameHeader }
  /** Not a frame: never written, partially written or damaged. */
  | { readonly kind: "torn" }
  /** Intact, but it belongs to another segment file. */
  | { readonly kind: "foreign" }
  /** Intact, but in a format that this version does not support. */
  | { readonly kind: "unsupported"; readonly version: number };

export type FrameResult =
  | { readonly kind: "frame"; readonly header: LogFrameHeader; readonly payload: Uint8Array }
  | Exclude<FrameHeaderResult, { kind: "header" }>;

/** Returns the size of a frame in the file, including padding. */
export function logFrameSize(payloadBytes: number): number {
  return alignUp(LOG_FRAME_HEADER_BYTES + payloadBytes + FRAME_TRAILER_BYTES);
}

export function alignUp(bytes: number): number {
  return Math.ceil(bytes / FRAME_ALIGNMENT) * FRAME_ALIGNMENT;
}

export const SEAL_FRAME_BYTES: number = logFrameSize(0);

/**
 * Completes a frame in place by writing the header and checksums. The payload must already be at `offset +
 * FRAME_HEADER_BYTES`, and the padding must already be zero.
 */
export function encodeLogFrame(
  into: Uint8Array,
  offset: number,
  header: LogFrameHeader,
  nonce: Uint8Array,
  crc32: Crc32,
): void {
  const view = new DataView(into.buffer, into.byteOffset + offset, LOG_FRAME_HEADER_BYTES);
  view.setUint32(0, MAGIC, true);
  view.setUint8(4, FRAME_VERSION);
  view.setUint8(5, header.kind === "batch" ? KIND_BATCH : KIND_SEAL);
  view.setUint16(6, LOG_FRAME_HEADER_BYTES, true);
  view.setUint32(8, header.payloadBytes, true);
  view.setUint32(12, 0, true);
  setUint53(view, 16, header.position);
  setUint53(view, 24, header.epoch);
  setUint53(view, 32, header.durable);
  into.set(nonce, offset + NONCE_AT);
  into.fill(0, offset + 48, offset + 60);
  view.setUint32(60, crc32(into.subarray(offset, offset + 60)), true);

  const end = offset + LOG_FRAME_HEADER_BYTES + header.payloadBytes;
  const checksum = crc32(into.subarray(offset, end));
  into[end] = checksum;
  into[end + 1] = checksum >>> 8;
  into[end + 2] = checksum >>> 16;
  into[end + 3] = checksum >>> 24;
}

/** A fast check for scans. Returns false if no frame can start at `offset`. */
export function mayBeFrame(bytes: Uint8Array, offset: number): boolean {
  return bytes[offset] === FIRST_BYTE;
}

/** Decodes the frame header at `offset`. Returns a result for arbitrary bytes, and never allocates based on a length field. */
export function decodeFrameHeader(
  bytes: Uint8Array,
  offset: number,
  nonce: Uint8Array,
  crc32: Crc32,
): FrameHeaderResult {
  if (bytes.length - offset < LOG_FRAME_HEADER_BYTES) return { kind: "torn" };
  const view = new DataView(bytes.buffer, bytes.byteOffset + offset, bytes.length - offset);
  if (view.getUint32(0, true) !== MAGIC) return { kind: "torn" };

  const headerBytes = view.getUint16(6, true);
  if (headerBytes < HEADER_BYTES_MIN || headerBytes > HEADER_BYTES_MAX || headerBytes > view.byteLength)
    return { kind: "torn" };
  const checksum = view.getUint32(headerBytes - 4, true);
  if (crc32(bytes.subarray(offset, offset + headerBytes - 4)) !== checksum) return { kind: "torn" };
  // Check the nonce before the version. In a reused file, the bytes after the last frame are stale caller data, which must
  // not be reported as an unsupported version.
  if (!sameNonce(bytes, offset + NONCE_AT, nonce)) return { kind: "foreign" };

  const version = view.getUint8(4);
  const kind = view.getUint8(5);
  const known = kind === KIND_BATCH || kind === KIND_SEAL;
  if (version !== FRAME_VERSION || headerBytes !== LOG_FRAME_HEADER_BYTES || !known)
    return { kind: "unsupported", version };

  const payloadBytes = view.getUint32(8, true);
  const position = getUint53(view, 16);
  const epoch = getUint53(view, 24);
  const durable = getUint53(view, 32);
  if (position === undefined || epoch === undefined || durable === undefined) return { kind: "torn" };
  if (payloadBytes > LOG_PAYLOAD_BYTES_MAX) return { kind: "torn" };
  return {
    kind: "header",
    header: { kind: kind === KIND_BATCH ? "batch" : "seal", position, epoch, durable, payloadBytes },
  };
}

/** Decodes the whole frame at `offset`. The payload is a view into `bytes`. */
export function decodeLogFrame(
  bytes: Uint8Array,
  offset: number,
  nonce: Uint8Array,
  crc32: Crc32,
): FrameResult {
  const result = decodeFrameHeader(bytes, offset, nonce, crc32);
  if (result.kind !== "header") return result;

  const { header } = result;
  const start = offset + LOG_FRAME_HEADER_BYTES;
  const end = start + header.payloadBytes;
  if (end + FRAME_TRAILER_BYTES > bytes.length) return { kind: "torn" };
  const checksum = new DataView(bytes.buffer, bytes.byteOffset + end, FRAME_TRAILER_BYTES).getUint32(0, true);
  if (crc32(bytes.subarray(offset, end)) !== checksum) return { kind: "torn" };
  return { kind: "frame", header, payload: bytes.subarray(start, end) };
}

export function setUint53(view: DataView, offset: number, value: number): void {
  view.setUint32(offset, value >>> 0, true);
  view.setUint32(offset + 4, Math.floor(value / 0x1_0000_0000), true);
}

/** Reads a 64-bit integer. Returns `undefined` if JavaScript cannot represent it exactly. The log never writes such a number. */
export function getUint53(view: DataView, offset: number): number | undefined {
  const value = view.getUint32(offset + 4, true) * 0x1_0000_0000 + view.getUint32(offset, true);
  return value <= Number.MAX_SAFE_INTEGER ? value : undefined;
}

function sameNonce(bytes: Uint8Array, offset: number, nonce: Uint8Array): boolean {
  for (let index = 0; index < NONCE_BYTES; index++) {
    if (bytes[offset + index] !== nonce[index]) return false;
  }
  return true;
}
