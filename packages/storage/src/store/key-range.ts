/**
 * Scans keys in the engine's order, which is by UTF-16 code units. SQLite orders keys by UTF-8 bytes. The two orders differ
 * in one way: SQLite puts U+E000 to U+FFFF (lead bytes EE and EF) before the characters above U+FFFF (lead bytes F0 to F4),
 * and the engine puts them after. A scan therefore reads a series of byte ranges, in each of which the orders agree. Most
 * scans need only one range.
 *
 * A *position* is a key's UTF-8 bytes as a Latin-1 string, with EE and EF replaced by F5 and F6. Positions compare in the
 * engine's order. The byte FF sorts after every character.
 */

type Entry = readonly [key: string, value: Uint8Array];
/** Reads the rows with `from <= key < to` lazily, in SQLite's order. The bounds need not be valid UTF-8. */
type ReadRange = (from: Uint8Array, to: Uint8Array) => Iterable<Entry>;

export function scanByCodeUnit(read: ReadRange, from: string, to: string, limit: number): Entry[] {
  const rows: Entry[] = [];
  const end = positionOf(to);
  // The orders agree on the part of the bound that precedes its first affected character.
  const storedEnd = end.replace(/[\xf0-\xf6].*/s, "\xff");
  for (let start = positionOf(from); start < end && limit > 0;) {
    const range = rangeAt(start);
    const upper = Buffer.from(
      storedForm(range.end) < storedEnd ? storedForm(range.end) : storedEnd,
      "latin1",
    );
    let { next } = range;
    for (const row of read(Buffer.from(storedForm(start), "latin1"), upper)) {
      const position = positionOf(row[0]);
      const late = position.slice(range.fixed).search(/[\xf5\xf6]/);
      if (late >= 0) {
        // Keys that have a character above U+FFFF in this place come first. A later range returns this row.
        next = `${position.slice(0, range.fixed + late)}\xf0`;
        break;
      }
      if (position >= end || rows.push(row) >= limit) return rows;
    }
    if (next <= start) throw new Error("The store returned keys out of order");
    start = next;
  }
  return rows;
}

/**
 * Returns the byte range that begins at `start`, and the position that follows it. The orders agree on the first `fixed`
 * bytes of the keys in the range.
 */
function rangeAt(start: string): { readonly fixed: number; readonly end: string; readonly next: string } {
  const index = start.search(/[\xf0-\xf6][^\xf0-\xf6]*$/);
  if (index < 0) return { fixed: 0, end: "\xff", next: "\xff" };
  const prefix = start.slice(0, index);
  return start.charAt(index) < "\xf5"
    ? { fixed: index + 1, end: `${prefix}\xff`, next: `${prefix}\xf5` }
    : { fixed: index + 1, end: `${prefix}\xf0`, next: `${prefix}\xff` };
}

function positionOf(key: string): string {
  if (Buffer.byteLength(key) === key.length) return key;
  return Buffer.from(key).toString("latin1").replaceAll("\xee", "\xf5").replaceAll("\xef", "\xf6");
}

function storedForm(position: string): string {
  return position.replaceAll("\xf5", "\xee").replaceAll("\xf6", "\xef");
}
