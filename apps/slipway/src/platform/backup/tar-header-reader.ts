/**
 * Reads the tar headers of a backup. `tar-stream` cannot read them: it decodes pax names as UTF-8, and a backup preserves file names
 * that are not UTF-8.
 */

import {
  TAR_BLOCK_BYTES,
  TAR_NAME_BYTES_MAX,
  paddedSize,
  TarError,
  type TarHeader,
} from "../../storage/tar-header.ts";

/** A pax header is read into memory. */
const PAX_BYTES_MAX = 1024 * 1024;

/** Reads exactly `bytes` bytes. Throws at the end of the file. */
export type ReadBytes = (bytes: number) => Promise<Uint8Array>;

/** Reads the next header. Returns undefined after the last entry. */
export async function readTarHeader(read: ReadBytes): Promise<Required<TarHeader<Buffer>> | undefined> {
  let long: ReadonlyMap<string, Buffer> = new Map();
  for (;;) {
    const block = Buffer.from(await read(TAR_BLOCK_BYTES));
    if (block.every((byte) => byte === 0)) return undefined;
    const size = parseNumber(long.get("size") ?? field(block, 124, 12), long.has("size") ? 10 : 8);
    const type = field(block, 156, 1).toString();
    if (type !== "x") {
      const path = long.get("path") ?? field(block, 0, TAR_NAME_BYTES_MAX);
      const target = long.get("linkpath") ?? field(block, 157, TAR_NAME_BYTES_MAX);
      const time = Number.parseInt(field(block, 136, 12).toString(), 8) || 0;
      return { path, type, mode: parseNumber(field(block, 100, 8), 8), size, target, time };
    }
    if (size > PAX_BYTES_MAX) throw new TarError("The archive is corrupt: a header is too long.");
    long = paxRecords(Buffer.from(await read(paddedSize(size))).subarray(0, size));
  }
}

function paxRecords(records: Buffer): ReadonlyMap<string, Buffer> {
  const found = new Map<string, Buffer>();
  for (let offset = 0; offset < records.length;) {
    const length = parseNumber(records.subarray(offset, offset + 10), 10);
    if (length === 0) throw new TarError("The archive is corrupt: a header has an empty record.");
    const record = records.subarray(offset, offset + length - 1);
    const split = record.indexOf("=");
    found.set(record.toString("utf8", record.indexOf(" ") + 1, split), record.subarray(split + 1));
    offset += length;
  }
  return found;
}

function field(block: Buffer, offset: number, bytes: number): Buffer {
  const whole = block.subarray(offset, offset + bytes);
  const end = whole.indexOf(0);
  return end === -1 ? whole : whole.subarray(0, end);
}

function parseNumber(digits: Buffer, base: 8 | 10): number {
  const value = Number.parseInt(digits.toString(), base);
  if (value >= 0) return value;
  throw new TarError("The archive is corrupt: a header has an invalid numeric field.");
}

export function createByteReader(chunks: AsyncIterator<Uint8Array>): ReadBytes {
  let ahead: Uint8Array = new Uint8Array(0);
  return async (bytes) => {
    const parts = [ahead];
    for (let length = ahead.length; length < bytes;) {
      const next = await chunks.next();
      if (next.done === true) throw new TarError("The archive ends in the middle of an entry.", true);
      parts.push(next.value);
      length += next.value.length;
    }
    if (parts.length > 1) ahead = Buffer.concat(parts);
    const requested = ahead.subarray(0, bytes);
    ahead = ahead.subarray(bytes);
    return requested;
  };
}
