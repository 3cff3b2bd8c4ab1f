/**
 * The on-disk form of values, which is either verbatim or compressed.
 *
 * A compressed value consists of `MARK`, the original length (32 bits, little-endian), and a Zstandard frame. A value that
 * itself starts with `MARK` is always compressed, so the first byte distinguishes the two forms. Row checksums cover the
 * original values.
 */

// Named imports would fail on a Node that lacks the Zstandard functions, which would break all storage.
import zlib from "node:zlib";

/** The first byte of a compressed value. No engine row starts with it, because a row's first byte is its version. */
const MARK = 0xff;
const HEADER_BYTES = 5;
export const IS_VALUE_COMPRESSED_SQL = "substr(value, 1, 1) = x'ff'";

/** The minimum size for compression. Compressing smaller values would take longer than writing them and save few bytes. */
export const COMPRESSED_BYTES_MIN = 16 * 1024;
/** The maximum ratio of compressed to original size. Above it, the saving does not justify decompressing on every read. */
const SHRUNK_TO_MAX = 7 / 8;
/** The sample size for testing compressibility. The sample is taken from the middle of values at least 16 times this size. */
const SAMPLE_BYTES = 16 * 1024;

/** The fastest Zstandard level that also compresses text without repetitions, such as base64. */
const LEVEL = { [zlib.constants.ZSTD_c_compressionLevel]: 1 };
/**
 * The bounds of the chunk size in which Node collects zlib output. The upper bound prevents a damaged length from causing a
 * multi-gigabyte allocation.
 */
const CHUNK_BYTES_MIN = 64;
const CHUNK_BYTES_MAX = 1024 * 1024;

export function compressValue(value: Uint8Array): Uint8Array {
  if (!hasZstandard()) return value;
  if (value[0] !== MARK && (value.length < COMPRESSED_BYTES_MIN || !seemsCompressible(value))) return value;
  const frame = compress(value);
  if (value[0] !== MARK && frame.length > value.length * SHRUNK_TO_MAX) return value;
  const stored = new Uint8Array(HEADER_BYTES + frame.length);
  stored[0] = MARK;
  new DataView(stored.buffer).setUint32(1, value.length, true);
  stored.set(frame, HEADER_BYTES);
  return stored;
}

function seemsCompressible(value: Uint8Array): boolean {
  if (value.length < 16 * SAMPLE_BYTES) return true;
  const from = (value.length - SAMPLE_BYTES) >>> 1;
  return compress(value.subarray(from, from + SAMPLE_BYTES)).length <= SAMPLE_BYTES * SHRUNK_TO_MAX;
}

function compress(value: Uint8Array): Uint8Array {
  return zlib.zstdCompressSync(value, {
    params: LEVEL,
    pledgedSrcSize: value.length,
    chunkSize: Math.min(Math.max(value.length >>> 2, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX),
  });
}

/**
 * Returns the original value. All readers of the file use this: the store, queries and doctor. A value that cannot be
 * decompressed is returned as is, and the reader's checksum comparison then detects the damage.
 */
export function decompressValue(stored: Uint8Array): Uint8Array {
  if (stored[0] !== MARK || stored.length < HEADER_BYTES) return stored;
  if (!hasZstandard()) {
    throw new Error(
      `Node ${process.versions.node} cannot read compressed values written by a newer Node version. Use Node 22.15 or newer`,
    );
  }
  const length = new DataView(stored.buffer, stored.byteOffset).getUint32(1, true);
  try {
    const value = zlib.zstdDecompressSync(stored.subarray(HEADER_BYTES), {
      chunkSize: Math.min(Math.max(length, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX),
      // Keep a damaged frame from expanding beyond the recorded length.
      maxOutputLength: Math.max(length, 1),
    });
    return new Uint8Array(value.buffer, value.byteOffset, value.length);
  } catch {
    return stored;
  }
}

/** False on Node 22.13 and 22.14. */
function hasZstandard(): boolean {
  return typeof zlib.zstdCompressSync === "function";
}
