/**
 * Git's pkt-line format: a four-digit hexadecimal length, which includes those digits, followed by the content. "0000" ends
 * a section.
 */

const HEAD_BYTES = 4;
/** The maximum payload per packet, leaving one byte for the band. */
const CHUNK_BYTES = 65_519 - HEAD_BYTES;
/** The maximum total size of the packets in one section. It is enough for a push of 100,000 tags. */
const PART_BYTES_MAX = 16 * 1024 * 1024;

export const GIT_FLUSH_PACKET: Uint8Array = Buffer.from("0000");

/** Side-band channels. The first byte of each packet selects the channel. */
export const GitSideBand = { result: 1, progress: 2 } as const;

export function encodeGitPacket(content: string | Uint8Array): Buffer {
  const bytes = Buffer.from(content);
  return Buffer.concat([
    Buffer.from((bytes.length + HEAD_BYTES).toString(16).padStart(HEAD_BYTES, "0")),
    bytes,
  ]);
}

/** Splits content of any length into packets for one band. */
export function encodeGitSideBand(band: number, content: string | Uint8Array): Buffer {
  const bytes = Buffer.from(content);
  const chunks: Buffer[] = [];
  for (let start = 0; start < Math.max(1, bytes.length); start += CHUNK_BYTES)
    chunks.push(
      encodeGitPacket(Buffer.concat([Buffer.from([band]), bytes.subarray(start, start + CHUNK_BYTES)])),
    );
  return Buffer.concat(chunks);
}

/** Reads packets up to the first "0000". Returns them as lines, along with the remaining bytes. */
export async function readGitPacketsUntilFlush(
  stream: AsyncIterable<Uint8Array>,
): Promise<{ readonly lines: readonly string[]; readonly rest: AsyncIterable<Uint8Array> }> {
  const chunks = stream[Symbol.asyncIterator]();
  let unread = Buffer.alloc(0);
  const take = async (bytes: number): Promise<Buffer> => {
    while (unread.length < bytes) {
      const next = await chunks.next();
      if (next.done === true) throw new Error("The request ended in the middle of a Git packet.");
      unread = Buffer.concat([unread, next.value]);
    }
    const taken = unread.subarray(0, bytes);
    unread = unread.subarray(bytes);
    return taken;
  };
  async function* rest(): AsyncGenerator<Uint8Array> {
    yield unread;
    yield* { [Symbol.asyncIterator]: () => chunks };
  }

  const lines: string[] = [];
  for (let total = 0; total <= PART_BYTES_MAX;) {
    const head = (await take(HEAD_BYTES)).toString("latin1");
    const length = /^[\da-f]{4}$/i.test(head) ? Number.parseInt(head, 16) : -1;
    if (length === 0) return { lines, rest: rest() };
    if (length < HEAD_BYTES) throw new Error("The request is not in Git's packet format.");
    lines.push((await take(length - HEAD_BYTES)).toString("utf8").replace(/\n$/, ""));
    total += length;
  }
  throw new Error("The request contains too many branches and tags.");
}
