/**
 * Finds b-tree pages whose cells and free space do not fill their content area. A damaged cell count hides rows from scans and
 * lookups alike, so only this sum reveals it. The layout is specified in https://sqlite.org/fileformat2.html.
 */

import { readSync } from "node:fs";

const INDEX_INTERIOR = 2;
const TABLE_INTERIOR = 5;
const INDEX_LEAF = 10;
const TABLE_LEAF = 13;
/** The size of a pointer map entry, and the entry types of root pages and other b-tree pages. */
const MAP_ENTRY_BYTES = 5;
const MAPPED_AS_TREE = new Set([1, 5]);
const PAGE_NUMBER_BYTES = 4;
const CELL_BYTES_MIN = 4;

/**
 * Checks one pointer map page's group of pages, which is about 3 MiB. The file is read without a lock, so "suspect" can also
 * result from a concurrent write.
 */
export function checkSqlitePages(
  file: number,
  pageBytes: number,
  group: number,
): "intact" | "suspect" | "end" {
  const buffer = Buffer.allocUnsafe((Math.floor(pageBytes / MAP_ENTRY_BYTES) + 1) * pageBytes);
  // The first pointer map is the file's second page.
  const length = readSync(file, buffer, 0, buffer.length, pageBytes + group * buffer.length);
  if (length === 0) return "end";
  for (let index = 1; (index + 1) * pageBytes <= length; index++) {
    if (!MAPPED_AS_TREE.has(buffer.readUInt8((index - 1) * MAP_ENTRY_BYTES))) continue;
    try {
      if (!isAccountedFor(buffer.subarray(index * pageBytes, (index + 1) * pageBytes))) return "suspect";
    } catch (error) {
      if (error instanceof RangeError) return "suspect";
      throw error;
    }
  }
  return "intact";
}

/** Throws `RangeError` if an offset is outside the page. */
function isAccountedFor(page: Buffer): boolean {
  const kind = page.readUInt8(0);
  const isLeaf = kind === INDEX_LEAF || kind === TABLE_LEAF;
  // SQLite itself rejects any other kind when it reads the page.
  if (!isLeaf && kind !== INDEX_INTERIOR && kind !== TABLE_INTERIOR) return true;
  const [cells, contentAt, fragmentedBytes] = [page.readUInt16BE(3), page.readUInt16BE(5), page.readUInt8(7)];
  let total = contentAt + fragmentedBytes;
  for (let previous = contentAt, free = page.readUInt16BE(1); free > 0; free = page.readUInt16BE(free)) {
    if (free < previous) return false;
    total += page.readUInt16BE(free + 2);
    previous = free + 1;
  }
  const headerBytes = isLeaf ? 8 : 12;
  for (let cell = 0; cell < cells; cell++)
    total += cellBytes(page, kind, page.readUInt16BE(headerBytes + 2 * cell));
  return total === page.length;
}

function cellBytes(page: Buffer, kind: number, start: number): number {
  let at = start + (kind === INDEX_LEAF || kind === TABLE_LEAF ? 0 : PAGE_NUMBER_BYTES);
  // Only row IDs can have nine bytes, and their value is not needed.
  const readVarint = (): number => {
    for (let value = 0, count = 1; ; count++) {
      const byte = page.readUInt8(at++);
      value = value * 128 + (byte & 127);
      if (byte < 128 || count === 9) return value;
    }
  };
  const payload = kind === TABLE_INTERIOR ? 0 : readVarint();
  if (kind === TABLE_INTERIOR || kind === TABLE_LEAF) readVarint();
  const share = (fraction: number): number => Math.floor(((page.length - 12) * fraction) / 255) - 23;
  const [localMin, localMax] = [share(32), kind === TABLE_LEAF ? page.length - 35 : share(64)];
  if (payload <= localMax) return Math.max(CELL_BYTES_MIN, at - start + payload);
  const local = localMin + ((payload - localMin) % (page.length - PAGE_NUMBER_BYTES));
  return at - start + (local <= localMax ? local : localMin) + PAGE_NUMBER_BYTES;
}
