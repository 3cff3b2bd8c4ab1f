/**
 * Reads the entries of a tar archive with `tar-stream`. Used for stored trees, uploads, image layers and container engine
 * archives.
 */

import { extract, type Extract, type Header } from "tar-stream";

import { errorSummary } from "../model/error-messages.ts";
import { USTAR_BLOCK_BYTES, tarPaddedSize, TarError } from "./tar-header.ts";

export interface StreamedTarEntry {
  /** Not validated: the path can be absolute or contain "..". */
  readonly path: string;
  /** Null for a type that `tar-stream` does not know. */
  readonly type: Header["type"] | null;
  readonly mode: number;
  readonly size: number;
  /** Empty unless the entry is a link. */
  readonly target: string;
  /** Readable until the next entry is requested. Unread content is skipped. */
  readonly content: AsyncIterable<Uint8Array>;
}

/** `allowUnknownFormat` accepts headers that predate ustar. */
const OPTIONS = { allowUnknownFormat: true, highWaterMark: 1 };

/**
 * Yields the entries in order. Errors thrown by `chunks` are rethrown unchanged.
 *
 * @throws TarError if the archive is damaged or truncated. Missing end blocks count as truncation unless `isEndOptional` is
 * set.
 */
export async function* streamTarEntries(
  source: AsyncIterable<Uint8Array>,
  { isEndOptional = false } = {},
): AsyncGenerator<StreamedTarEntry, void> {
  const parser = extract(OPTIONS);
  const input: Input = { bytes: 0, recent: [], nextHeader: 0, zeros: 0, hasEnded: false };
  let contentEnd = 0;
  const isAtEnd = (): boolean =>
    input.zeros === USTAR_BLOCK_BYTES ||
    // Some tools also omit the padding of a layer's last entry.
    (isEndOptional &&
      input.hasEnded &&
      input.bytes >= contentEnd &&
      input.zeros === Math.max(0, input.bytes - input.nextHeader));
  async function* translated<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item, void> {
    try {
      yield* items;
    } catch (error) {
      if (input.failure !== undefined) throw input.failure.error;
      if (items === parser && isAtEnd()) return;
      throw input.hasEnded ? truncated() : new TarError(`The archive is corrupt: ${errorSummary(error)}`);
    }
  }
  void feed(parser, source, input);
  for await (const stream of translated(parser)) {
    // `tar-stream` continues after an end block. Docker and GNU tar stop there.
    if (isAtEnd()) return;
    const { header } = stream;
    // A directory entry has no content, regardless of its declared size.
    const size = header.type === "directory" ? 0 : header.size;
    contentEnd = stream.offset + USTAR_BLOCK_BYTES + size;
    input.nextHeader = stream.offset + USTAR_BLOCK_BYTES + tarPaddedSize(size);
    input.zeros = input.recent.reduce((sum, chunk) => sum + countZeros(chunk, input.nextHeader), 0);
    const chunks = translated((size === 0 ? nothing() : stream) as AsyncIterable<Uint8Array>);
    yield {
      path: header.name,
      type: header.type,
      mode: header.mode,
      size,
      target: header.linkname || "",
      // Omit `return`, because closing an entry's stream destroys the parser.
      content: { [Symbol.asyncIterator]: () => ({ next: () => chunks.next() }) },
    };
    for await (const _ of chunks);
  }
  // `tar-stream` accepts an archive that is truncated just before a header.
  if (!isEndOptional && !isAtEnd()) throw truncated();
}

/** Reads at most `bytesMax` bytes from the start of an entry. */
export async function readTarContent({ content }: StreamedTarEntry, bytesMax: number): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of content) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes >= bytesMax) break;
  }
  return Buffer.concat(chunks, Math.min(bytes, bytesMax));
}

type Chunk = { readonly offset: number; readonly bytes: Uint8Array };

interface Input {
  bytes: number;
  /** The chunk that the parser is reading, and the next one. */
  recent: readonly Chunk[];
  /** The offset of the block after the latest entry, and the number of zero bytes that were seen in that block. */
  nextHeader: number;
  zeros: number;
  hasEnded: boolean;
  failure?: { readonly error: unknown };
}

/** Feeds the input to the parser. Requests a chunk only after the parser has consumed the previous one. Never rejects. */
async function feed(parser: Extract, chunks: AsyncIterable<Uint8Array>, input: Input): Promise<void> {
  let resume = (): void => undefined;
  parser.on("drain", () => resume()).on("close", () => resume());
  try {
    for await (const chunk of chunks) {
      if (chunk.length === 0) continue;
      const located = { offset: input.bytes, bytes: chunk };
      input.bytes += chunk.length;
      input.recent = [...input.recent.slice(-1), located];
      input.zeros += countZeros(located, input.nextHeader);
      if (!parser.destroying && !parser.write(chunk))
        await new Promise<void>((resolve) => (resume = resolve));
      if (parser.destroying) return;
    }
    input.hasEnded = true;
    parser.end(undefined);
  } catch (error) {
    input.failure = { error };
    parser.destroy(new Error("The archive could not be read."));
  }
}

/** Counts the chunk's zero bytes that fall within the tar block at offset `block`. */
function countZeros({ offset, bytes }: Chunk, block: number): number {
  const part = bytes.subarray(Math.max(0, block - offset), Math.max(0, block + USTAR_BLOCK_BYTES - offset));
  return part.reduce((sum, byte) => sum + Number(byte === 0), 0);
}

async function* nothing(): AsyncGenerator<Uint8Array> {}

function truncated(): TarError {
  return new TarError("The archive ends in the middle of an entry.", true);
}
