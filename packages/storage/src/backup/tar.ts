/**
 * Encodes and decodes tar headers in the POSIX ustar format, which every tar implementation reads. Sizes of 8 GiB or more
 * are written in binary, as GNU tar does. Only regular files with short names are supported.
 */

export const TAR_BLOCK_BYTES = 512;

/** The files contain caller data, so only the user who unpacks them may read them. */
const MODE = "0000600\0";
const TYPE_AT = 156;
const CHECKSUM_AT = 148;
const CHECKSUM_BYTES = 8;
const SIZE_AT = 124;
const SIZE_BYTES = 12;
const NAME_BYTES = 100;
const MAGIC_AT = 257;
const OCTAL_SIZE_MAX = 0o777_7777_7777;
const BINARY = 0x80;

export type TarFileInfo = { readonly name: string; readonly bytes: number };

export function encodeUstarHeader({ name, bytes }: TarFileInfo, modifiedAtS: number): Uint8Array {
  const header = Buffer.alloc(TAR_BLOCK_BYTES);
  if (Buffer.byteLength(name) > NAME_BYTES) throw new Error(`The name is too long for a backup: ${name}`);
  header.write(name);
  header.write(MODE, 100);
  header.write("0000000\0", 108);
  header.write("0000000\0", 116);
  if (bytes <= OCTAL_SIZE_MAX) header.write(`${bytes.toString(8).padStart(11, "0")}\0`, SIZE_AT);
  else {
    header[SIZE_AT] = BINARY;
    header.writeBigUInt64BE(BigInt(bytes), SIZE_AT + SIZE_BYTES - 8);
  }
  header.write(`${Math.floor(modifiedAtS).toString(8).padStart(11, "0")}\0`, 136);
  header.write("0", TYPE_AT);
  header.write("ustar\0", MAGIC_AT);
  header.write("00", 263);
  header.write(`${headerChecksum(header).toString(8).padStart(6, "0")}\0 `, CHECKSUM_AT);
  return header;
}

/**
 * Parses a header. Returns "end" for the zero block after the last file, and undefined for anything that `encodeUstarHeader` does
 * not write.
 */
export function decodeUstarHeader(block: Uint8Array): TarFileInfo | "end" | undefined {
  const header = Buffer.from(block.buffer, block.byteOffset, block.length);
  if (header.every((byte) => byte === 0)) return "end";
  const isOurs = header.toString("latin1", MAGIC_AT, MAGIC_AT + 5) === "ustar" && header[TYPE_AT] === 0x30;
  if (!isOurs || octal(header, CHECKSUM_AT, CHECKSUM_BYTES) !== headerChecksum(header)) return undefined;
  const nameEnd = header.indexOf(0);
  const name = header.toString("utf8", 0, Math.min(nameEnd < 0 ? NAME_BYTES : nameEnd, NAME_BYTES));
  const bytes =
    header[SIZE_AT] === BINARY
      ? Number(header.readBigUInt64BE(SIZE_AT + SIZE_BYTES - 8))
      : octal(header, SIZE_AT, SIZE_BYTES);
  return Number.isSafeInteger(bytes) ? { name, bytes } : undefined;
}

/** Returns the number of zero bytes that follow a file of this size. */
export function tarPaddingSize(bytes: number): number {
  return (TAR_BLOCK_BYTES - (bytes % TAR_BLOCK_BYTES)) % TAR_BLOCK_BYTES;
}

function octal(header: Buffer, at: number, length: number): number {
  const text = header.toString("latin1", at, at + length).replace(/[\0 ]+$/, "");
  return /^[0-7]+$/.test(text) ? Number.parseInt(text, 8) : Number.NaN;
}

/** Returns the sum of all header bytes, counting the checksum field itself as spaces. */
function headerChecksum(header: Uint8Array): number {
  let sum = CHECKSUM_BYTES * 0x20;
  for (const [at, byte] of header.entries())
    if (at < CHECKSUM_AT || at >= CHECKSUM_AT + CHECKSUM_BYTES) sum += byte;
  return sum;
}
