/**
 * Writes tar headers: ustar, preceded by a pax header if a name or size does not fit.
 *
 * The exact bytes must never change, because a tree's digest is the digest of its archive. Otherwise, unchanged sources
 * would appear changed after an upgrade. No tar library is used, because libraries encode numbers and long names
 * differently.
 */

export const USTAR_BLOCK_BYTES = 512;
export const TAR_NAME_BYTES_MAX = 100;
/** The largest value that fits in eleven octal digits. */
const NUMBER_MAX = 8 ** 11 - 1;
const MODE_PAX = 0o644;

/** A name can be a Buffer, for names that are not valid UTF-8. */
export interface TarHeader<Name = string | Buffer> {
  readonly path: Name;
  /** "0" for a file, "2" for a symlink, "5" for a directory. */
  readonly type: string;
  readonly mode: number;
  readonly size: number;
  readonly target: Name;
  /** The modification time, in epoch seconds. */
  readonly time?: number;
}

export class TarError extends Error {
  override readonly name = "TarError";
  /** True if the archive is truncated. False if it contains invalid data. */
  readonly isCut: boolean;

  constructor(message: string, isCut = false) {
    super(message);
    this.isCut = isCut;
  }
}

export function* encodeTarHeader(entry: TarHeader): Generator<Uint8Array> {
  const [path, target] = [Buffer.from(entry.path), Buffer.from(entry.target)];
  const records = Buffer.concat([
    ...(path.length > TAR_NAME_BYTES_MAX ? [paxRecord("path", path)] : []),
    ...(target.length > TAR_NAME_BYTES_MAX ? [paxRecord("linkpath", target)] : []),
    ...(entry.size > NUMBER_MAX ? [paxRecord("size", Buffer.from(String(entry.size)))] : []),
  ]);
  if (records.length > 0) {
    yield headerBlock({ path: "pax", type: "x", mode: MODE_PAX, size: records.length, target: "" });
    yield records;
    yield tarBlockPadding(records.length);
  }
  yield headerBlock(entry);
}

function headerBlock({ path, type, mode, size, target, time = 0 }: TarHeader): Uint8Array {
  const block = new Uint8Array(USTAR_BLOCK_BYTES);
  const text = (offset: number, bytesMax: number, value: string | Buffer): void => {
    block.set(Buffer.from(value).subarray(0, bytesMax), offset);
  };
  const octal = (offset: number, digits: number, value: number): void =>
    text(offset, digits, Math.max(0, Math.min(value, NUMBER_MAX)).toString(8).padStart(digits, "0"));

  text(0, TAR_NAME_BYTES_MAX, path);
  octal(100, 7, mode);
  octal(108, 7, 0); // owner
  octal(116, 7, 0); // group
  octal(124, 11, size);
  octal(136, 11, time);
  text(148, 8, " ".repeat(8)); // The checksum is computed with its own field set to spaces.
  text(156, 1, type);
  text(157, TAR_NAME_BYTES_MAX, target);
  text(257, 8, "ustar\u000000");
  const checksum = block.reduce((sum, byte) => sum + byte, 0);
  text(148, 8, `${checksum.toString(8).padStart(6, "0")}\u0000 `);
  return block;
}

/** Formats a record such as "27 path=some/long/name\n", where the number is the length of the whole record. */
function paxRecord(key: string, value: Buffer): Buffer {
  const rest = ` ${key}=\n`.length + value.length;
  let length = rest + String(rest).length;
  if (rest + String(length).length !== length) length = rest + String(length).length;
  return Buffer.concat([Buffer.from(`${length} ${key}=`), value, Buffer.from("\n")]);
}

/** Rounds a size up to whole blocks. */
export function tarPaddedSize(bytes: number): number {
  return Math.ceil(bytes / USTAR_BLOCK_BYTES) * USTAR_BLOCK_BYTES;
}

export function tarBlockPadding(bytes: number): Uint8Array {
  return new Uint8Array(tarPaddedSize(bytes) - bytes);
}
