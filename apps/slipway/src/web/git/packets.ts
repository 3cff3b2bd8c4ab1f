/** Git's packets: four hexadecimal digits with the length, those included, and the content. "0000" ends a part. */

const HEAD_BYTES = 4;
/** The longest packet, and its first byte is the band. */
const PIECE_BYTES = 65_519 - HEAD_BYTES;

export const FLUSH: Uint8Array = Buffer.from("0000");

/** Several streams in one, by the first byte of each packet. */
export const Band = { result: 1, progress: 2, fatal: 3 } as const;

export function packet(content: string | Uint8Array): Buffer {
  const bytes = Buffer.from(content);
  return Buffer.concat([
    Buffer.from((bytes.length + HEAD_BYTES).toString(16).padStart(HEAD_BYTES, "0")),
    bytes,
  ]);
}

/** A text of any length for one of the bands. */
export function banded(band: number, content: string | Uint8Array): Buffer {
  const bytes = Buffer.from(content);
  const pieces: Buffer[] = [];
  for (let start = 0; start < Math.max(1, bytes.length); start += PIECE_BYTES)
    pieces.push(packet(Buffer.concat([Buffer.from([band]), bytes.subarray(start, start + PIECE_BYTES)])));
  return Buffer.concat(pieces);
}

/** The packets of a stream. Undefined stands for "0000". */
export async function* readPackets(stream: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer | undefined> {
  let rest = Buffer.alloc(0);
  for await (const chunk of stream) {
    rest = Buffer.concat([rest, chunk]);
    for (
      let length = lengthOf(rest);
      length !== undefined && rest.length >= length;
      length = lengthOf(rest)
    ) {
      yield length === HEAD_BYTES && isFlush(rest) ? undefined : rest.subarray(HEAD_BYTES, length);
      rest = rest.subarray(length);
    }
  }
  if (rest.length > 0) throw new Error("Git's answer ends in the middle of a packet.");
}

function isFlush(bytes: Buffer): boolean {
  return bytes.toString("latin1", 0, HEAD_BYTES) === "0000";
}

/** Length of the first packet. Undefined: not known yet. */
function lengthOf(bytes: Buffer): number | undefined {
  if (bytes.length < HEAD_BYTES) return undefined;
  const head = bytes.toString("latin1", 0, HEAD_BYTES);
  const length = /^[\da-f]{4}$/i.test(head) ? Number.parseInt(head, 16) : Number.NaN;
  if (Number.isNaN(length)) throw new Error("Git's answer has no packets.");
  return Math.max(length, HEAD_BYTES);
}
