/** The headers of a tar file: ustar, with a pax header in front of one whose name or size does not fit. */

export const BLOCK_BYTES = 512;
const NAME_BYTES_MAX = 100;
/** What eleven octal digits hold. */
const NUMBER_MAX = 8 ** 11 - 1;
const MODE_PAX = 0o644;
/** A pax header is read into memory. */
const PAX_BYTES_MAX = 1024 * 1024;

/** Names are bytes where they need not be UTF-8. */
export interface Header<Name = string | Buffer> {
  readonly path: Name;
  /** "0": a file, "2": a link, "5": a folder. */
  readonly type: string;
  readonly mode: number;
  readonly size: number;
  readonly target: Name;
  /** When it was changed, in seconds since the epoch. */
  readonly time?: number;
}

/** Reads exactly so many bytes. Fails at the end of the file. */
export type ReadBytes = (bytes: number) => Promise<Uint8Array>;

export class TarError extends Error {
  override readonly name = "TarError";
  /** It ends too early. Otherwise it holds something that is no tar. */
  readonly isCut: boolean;

  constructor(message: string, isCut = false) {
    super(message);
    this.isCut = isCut;
  }
}

export function* header(entry: Header): Generator<Uint8Array> {
  const [path, target] = [Buffer.from(entry.path), Buffer.from(entry.target)];
  const records = Buffer.concat([
    ...(path.length > NAME_BYTES_MAX ? [paxRecord("path", path)] : []),
    ...(target.length > NAME_BYTES_MAX ? [paxRecord("linkpath", target)] : []),
    ...(entry.size > NUMBER_MAX ? [paxRecord("size", Buffer.from(String(entry.size)))] : []),
  ]);
  if (records.length > 0) {
    yield headerBlock({ path: "pax", type: "x", mode: MODE_PAX, size: records.length, target: "" });
    yield records;
    yield padding(records.length);
  }
  yield headerBlock(entry);
}

function headerBlock({ path, type, mode, size, target, time = 0 }: Header): Uint8Array {
  const block = new Uint8Array(BLOCK_BYTES);
  const text = (offset: number, bytesMax: number, value: string | Buffer): void => {
    block.set(Buffer.from(value).subarray(0, bytesMax), offset);
  };
  const octal = (offset: number, digits: number, value: number): void =>
    text(offset, digits, Math.max(0, Math.min(value, NUMBER_MAX)).toString(8).padStart(digits, "0"));

  text(0, NAME_BYTES_MAX, path);
  octal(100, 7, mode);
  octal(108, 7, 0); // owner
  octal(116, 7, 0); // group
  octal(124, 11, size);
  octal(136, 11, time);
  text(148, 8, " ".repeat(8)); // The checksum counts itself as spaces.
  text(156, 1, type);
  text(157, NAME_BYTES_MAX, target);
  text(257, 8, "ustar\u000000");
  const checksum = block.reduce((sum, byte) => sum + byte, 0);
  text(148, 8, `${checksum.toString(8).padStart(6, "0")}\u0000 `);
  return block;
}

/** "27 path=some/long/name\n", where 27 is the length of all of it. */
function paxRecord(key: string, value: Buffer): Buffer {
  const rest = ` ${key}=\n`.length + value.length;
  let length = rest + String(rest).length;
  if (rest + String(length).length !== length) length = rest + String(length).length;
  return Buffer.concat([Buffer.from(`${length} ${key}=`), value, Buffer.from("\n")]);
}

/** Contents fill whole blocks. */
export function padded(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}

export function padding(bytes: number): Uint8Array {
  return new Uint8Array(padded(bytes) - bytes);
}

/** Undefined at the end of the entries. */
export async function readHeader(read: ReadBytes): Promise<Required<Header<Buffer>> | undefined> {
  let long: ReadonlyMap<string, Buffer> = new Map();
  for (;;) {
    const block = Buffer.from(await read(BLOCK_BYTES));
    if (block.every((byte) => byte === 0)) return undefined;
    const size = numberIn(long.get("size") ?? field(block, 124, 12), long.has("size") ? 10 : 8);
    const type = field(block, 156, 1).toString();
    if (type !== "x") {
      const path = long.get("path") ?? nameIn(block);
      const target = long.get("linkpath") ?? field(block, 157, NAME_BYTES_MAX);
      const time = Number.parseInt(field(block, 136, 12).toString(), 8) || 0;
      return { path, type, mode: numberIn(field(block, 100, 8), 8), size, target, time };
    }
    if (size > PAX_BYTES_MAX) throw new TarError("An archive is damaged: a header is too long.");
    long = paxRecords(Buffer.from(await read(padded(size))).subarray(0, size));
  }
}

/** Other ustar writers put the start of a long name into a prefix field. */
function nameIn(block: Buffer): Buffer {
  const name = field(block, 0, NAME_BYTES_MAX);
  const prefix = field(block, 345, 155);
  const hasPrefix = prefix.length > 0 && field(block, 257, 6).toString() === "ustar";
  return hasPrefix ? Buffer.concat([prefix, Buffer.from("/"), name]) : name;
}

function paxRecords(records: Buffer): ReadonlyMap<string, Buffer> {
  const found = new Map<string, Buffer>();
  for (let offset = 0; offset < records.length;) {
    const length = numberIn(records.subarray(offset, offset + 10), 10);
    if (length === 0) throw new TarError("An archive is damaged: a header has an empty record.");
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

function numberIn(digits: Buffer, base: 8 | 10): number {
  const value = Number.parseInt(digits.toString(), base);
  if (value >= 0) return value;
  throw new TarError("An archive is damaged: a header holds no number where one belongs.");
}

export function readerOf(pieces: AsyncIterator<Uint8Array>): ReadBytes {
  let ahead: Uint8Array = new Uint8Array(0);
  return async (bytes) => {
    const parts = [ahead];
    for (let length = ahead.length; length < bytes;) {
      const next = await pieces.next();
      if (next.done === true) throw new TarError("An archive ends in the middle of an entry.", true);
      parts.push(next.value);
      length += next.value.length;
    }
    if (parts.length > 1) ahead = Buffer.concat(parts);
    const wanted = ahead.subarray(0, bytes);
    ahead = ahead.subarray(bytes);
    return wanted;
  };
}
