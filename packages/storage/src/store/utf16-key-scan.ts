/**
 * Scans keys in the engine's order, which is by UTF-16 code units. SQLite orders keys by UTF-8 bytes. The two orders differ
 * in one way: SQLite puts U+E000 to U+FFFF (lead bytes EE and EF) before the characters above U+FFFF (lead bytes F0 to F4),
 * and the engine puts them after. A scan reads keys without these characters in SQLite's order, and orders the others by
 * bisection. The number of queries does not depend on the length of the keys, and most scans need only one.
 *
 * Bytes are held in Latin-1 strings. A *position* is a key's bytes with EE and EF replaced by F5 and F6. Positions compare
 * in the engine's order. The byte FF sorts after every character.
 */

type Entry = readonly [key: string, value: Uint8Array];
/** Reads the rows with `from <= key < to` lazily, in SQLite's order. The bounds need not be valid UTF-8. */
type ReadRange = (from: Uint8Array, to: Uint8Array, order: "ASC" | "DESC") => Iterable<Entry>;
type Found = { readonly row: Entry; readonly bytes: string };
/** The first and last rows of a range, in SQLite's order. */
type Span = readonly [first: Found, last: Found];

/** Matches the lead byte of a character on which the orders differ, in bytes and in positions. */
const AFFECTED = /[\xee-\xf6]/;

export function scanKeysInUtf16Order(read: ReadRange, from: string, to: string, limit: number): Entry[] {
  const rows: Entry[] = [];
  const end = positionOf(keyBytes(to));
  // The orders agree on the part of the bound that precedes its first affected character.
  const upper = Buffer.from(end.replace(/[\xf0-\xf6].*/s, "\xff"), "latin1");
  for (let start = positionOf(keyBytes(from)); start < end && limit > 0;) {
    let next = "\xff";
    const index = start.search(AFFECTED);
    if (index >= 0) {
      const prefix = start.slice(0, index);
      for (const row of bisect(read, prefix, start, end)) if (rows.push(row) >= limit) return rows;
      next = `${prefix}\xff`;
    } else {
      for (const row of read(Buffer.from(start, "latin1"), upper, "ASC")) {
        const bytes = keyBytes(row[0]);
        const affected = bytes.search(AFFECTED);
        if (affected >= 0) {
          next = `${bytes.slice(0, affected)}\xf0`;
          break;
        }
        if (rows.push(row) >= limit) return rows;
      }
    }
    if (next <= start) throw outOfOrder();
    start = next;
  }
  return rows;
}

/**
 * Yields the rows from position `start` to `end` in which an affected character follows `prefix`. Each step divides a span
 * at the first byte in which its keys differ, so both halves contain a row.
 */
function* bisect(read: ReadRange, prefix: string, start: string, end: string): Generator<Entry> {
  const lowest = boundaryRow(read, `${prefix}\xee`, `${prefix}\xff`, "ASC");
  if (lowest === undefined) return;
  const spans: Span[] = [[lowest, boundaryRow(read, lowest.bytes, `${prefix}\xff`, "DESC") ?? lowest]];
  for (let span = spans.pop(); span !== undefined; span = spans.pop()) {
    const [first, last] = span;
    let length = 0;
    while (length < first.bytes.length && first.bytes[length] === last.bytes[length]) length++;
    const shared = first.bytes.slice(0, length);
    const position = positionOf(shared);
    if (position >= end) return;
    if (first.bytes === last.bytes) {
      if (position >= start) yield first.row;
      continue;
    }
    if (`${position}\xff` <= start) continue;
    const low = length < first.bytes.length ? first.bytes.charCodeAt(length) : -1;
    const high = last.bytes.charCodeAt(length);
    const byte = [0xee, 0xf0].find((one) => low < one && one <= high) ?? (low + high + 1) >> 1;
    const middle = shared + String.fromCharCode(byte);
    const before = boundaryRow(read, first.bytes, middle, "DESC");
    const after = boundaryRow(read, middle, `${shared}\xff`, "ASC");
    if (before === undefined || after === undefined) throw outOfOrder();
    // The half that is pushed last is read first.
    if (byte === 0xf0) spans.push([first, before], [after, last]);
    else spans.push([after, last], [first, before]);
  }
}

/** Returns the first or the last row of a byte range. */
function boundaryRow(read: ReadRange, from: string, to: string, order: "ASC" | "DESC"): Found | undefined {
  const [row] = read(Buffer.from(from, "latin1"), Buffer.from(to, "latin1"), order);
  if (row === undefined) return undefined;
  const bytes = keyBytes(row[0]);
  if (bytes < from || bytes >= to) throw outOfOrder();
  return { row, bytes };
}

function keyBytes(key: string): string {
  return Buffer.byteLength(key) === key.length ? key : Buffer.from(key).toString("latin1");
}

function positionOf(bytes: string): string {
  return bytes.replaceAll("\xee", "\xf5").replaceAll("\xef", "\xf6");
}

function outOfOrder(): Error {
  return new Error("The store returned keys out of order");
}
