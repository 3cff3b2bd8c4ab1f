/**
 * Stores trees as tar files compressed with Zstandard. The first released format was uncompressed. GNU tar reads both. A
 * tree's digest is computed from the uncompressed tar, so it is the same in both formats.
 */

import { createHash, type Hash } from "node:crypto";
import { createWriteStream } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { constants, createZstdCompress, createZstdDecompress } from "node:zlib";

import { requireFreeSpace } from "./free-space.ts";
import type { SourceSizeLimiter } from "./source-size-limits.ts";
import { unpackFileTree } from "./tar-reader.ts";
import {
  packFileTree,
  FILE_CHUNK_BYTES,
  fileTreeTooLargeError,
  FILE_TREE_BYTES_MAX,
  type PackTreeOptions,
} from "./tar-writer.ts";

export const DIGEST_ALGORITHM = "sha256";
/** The archive's file mode. It is private because trees can contain application secrets, such as a `.env` file. */
const MODE_PRIVATE = 0o600;
/** The Zstandard magic number. No tar starts with these bytes, because they are not valid in a UTF-8 name. */
const COMPRESSED = Buffer.from([0x28, 0xb5, 0x2f, 0xfd]);
/** This level shrinks Node packages to a third of their size, and takes about two CPU seconds for 400 MB. */
const FAST = { chunkSize: FILE_CHUNK_BYTES, params: { [constants.ZSTD_c_compressionLevel]: 1 } };

export interface PackedArchive {
  /** The digest in hexadecimal. */
  readonly hex: string;
  readonly files: number;
  /** The size of the uncompressed tar. */
  readonly bytes: number;
}

/** Packs `directory` into the new file `target`, and syncs it. */
export async function packArchive(
  target: string,
  directory: string,
  options: PackTreeOptions,
): Promise<PackedArchive> {
  const hash = createHash(DIGEST_ALGORITHM);
  let files = 0;
  let bytes = 0;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    let waiting: Uint8Array[] = [];
    let waitingBytes = 0;
    for await (const chunk of packFileTree(directory, { ...options, onFile: () => files++ })) {
      bytes += chunk.length;
      if (bytes > FILE_TREE_BYTES_MAX) throw fileTreeTooLargeError(`${directory} is too large`);
      hash.update(chunk);
      waiting.push(chunk);
      waitingBytes += chunk.length;
      if (waitingBytes < FILE_CHUNK_BYTES) continue;
      await requireFreeSpace(dirname(target), waitingBytes);
      yield Buffer.concat(waiting);
      waiting = [];
      waitingBytes = 0;
    }
    yield Buffer.concat(waiting);
  }
  const output = createWriteStream(target, { flags: "wx", mode: MODE_PRIVATE });
  await pipeline(chunks, createZstdCompress(FAST), output);
  await using file = await open(target, "r+");
  await file.sync();
  return { hex: hash.digest("hex"), files, bytes };
}

/**
 * Unpacks a tree into `directory`, which must exist and be empty. Returns the digest of the data that it read. See
 * `unpackFileTree`.
 */
export async function unpackArchive(
  packed: AsyncIterable<Uint8Array>,
  directory: string,
  budget?: SourceSizeLimiter,
  finalDirectory = directory,
): Promise<string> {
  const hash = createHash(DIGEST_ALGORITHM);
  const chunks = readTar(packed, hash);
  try {
    await unpackFileTree(chunks, directory, budget, finalDirectory);
  } finally {
    await chunks.return();
  }
  return hash.digest("hex");
}

/** Returns the digest of a tree archive. Throws if the compressed data is truncated or corrupt. */
export async function archiveDigest(packed: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash(DIGEST_ALGORITHM);
  for await (const _ of readTar(packed, hash));
  return hash.digest("hex");
}

async function* readTar(packed: AsyncIterable<Uint8Array>, hash: Hash): AsyncGenerator<Uint8Array, void> {
  const rest = packed[Symbol.asyncIterator]();
  let start: Uint8Array = new Uint8Array(0);
  while (start.length < COMPRESSED.length) {
    const next = await rest.next();
    if (next.done === true) break;
    start = start.length === 0 ? next.value : Buffer.concat([start, next.value]);
  }
  async function* complete(): AsyncGenerator<Uint8Array> {
    yield start;
    for (let next = await rest.next(); next.done !== true; next = await rest.next()) yield next.value;
  }
  const input = Readable.from(complete(), { objectMode: false });
  const isCompressed = COMPRESSED.equals(start.subarray(0, COMPRESSED.length));
  const content = isCompressed ? input.pipe(createZstdDecompress({ chunkSize: FILE_CHUNK_BYTES })) : input;
  input.on("error", (error) => content.destroy(error));
  let bytes = 0;
  try {
    for await (const chunk of content as AsyncIterable<Uint8Array>) {
      // As in `packArchive`, the size includes the headers and any data after the last entry.
      bytes += chunk.length;
      if (bytes > FILE_TREE_BYTES_MAX) throw fileTreeTooLargeError("The unpacked source is too large");
      hash.update(chunk);
      yield chunk;
    }
  } finally {
    content.destroy();
    input.destroy();
    await rest.return?.();
  }
}
