/** Reads the entries of a tar archive with `tar-stream`: stored trees, uploads, image layers and archives of container engines. */

import { extract, type Extract, type Header } from "tar-stream";

import { reasonOf } from "../model/error-reason.ts";
import { BLOCK_BYTES, padded, TarError } from "./tar-header.ts";

export interface TarEntry {
  /** Not checked: it can be absolute or contain "..". */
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
 * Yields the entries in order. Errors of `pieces` are rethrown unchanged.
 *
 * @throws TarError if the archive is damaged or truncated. Missing end blocks count as truncation unless `isEndOptional`.
 */
export async function* tarEntries(
  pieces: AsyncIterable<Uint8Array>,
  { isEndOptional = false } = {},
): AsyncGenerator<TarEntry, void> {
  const parser = extract(OPTIONS);
  const input: Input = { bytes: 0, lastBlock: Buffer.alloc(0), hasEnded: false };
  async function* translated<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item, void> {
    try {
      yield* items;
    } catch (error) {
      if (input.failure !== undefined) throw input.failure.error;
      throw input.hasEnded ? truncated() : new TarError(`An archive is damaged: ${reasonOf(error)}`);
    }
  }
  void feed(parser, pieces, input);
  let end = 0;
  for await (const stream of translated(parser)) {
    const { header } = stream;
    // No content follows a folder, whatever size it declares.
    const size = header.type === "directory" ? 0 : header.size;
    const chunks = translated((size === 0 ? nothing() : stream) as AsyncIterable<Uint8Array>);
    yield {
      path: header.name,
      type: header.type,
      mode: header.mode,
      size,
      target: header.linkname || "",
      // Without `return`, because closing an entry's stream destroys the parser.
      content: { [Symbol.asyncIterator]: () => ({ next: () => chunks.next() }) },
    };
    for await (const _ of chunks);
    end = stream.offset + BLOCK_BYTES + padded(size);
  }
  // `tar-stream` accepts an archive that is cut before any header.
  const hasEndBlock = input.bytes >= end + BLOCK_BYTES && input.lastBlock.every((byte) => byte === 0);
  if (!isEndOptional && !hasEndBlock) throw truncated();
}

/** Reads at most `bytesMax` bytes from the start of an entry. */
export async function readContent({ content }: TarEntry, bytesMax: number): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of content) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes >= bytesMax) break;
  }
  return Buffer.concat(chunks, Math.min(bytes, bytesMax));
}

interface Input {
  bytes: number;
  lastBlock: Buffer;
  hasEnded: boolean;
  failure?: { readonly error: unknown };
}

/** Requests a piece only after the parser has consumed the previous one. Never rejects. */
async function feed(parser: Extract, pieces: AsyncIterable<Uint8Array>, input: Input): Promise<void> {
  let resume = (): void => undefined;
  parser.on("drain", () => resume()).on("close", () => resume());
  try {
    for await (const piece of pieces) {
      input.bytes += piece.length;
      input.lastBlock = Buffer.concat([input.lastBlock, piece.subarray(-BLOCK_BYTES)]).subarray(-BLOCK_BYTES);
      if (!parser.destroying && !parser.write(piece))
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

async function* nothing(): AsyncGenerator<Uint8Array> {}

function truncated(): TarError {
  return new TarError("An archive ends in the middle of an entry.", true);
}
