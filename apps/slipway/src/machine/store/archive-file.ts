/**
 * Trees in files: tar, compressed with Zstandard. Those of the first released format are not compressed. GNU tar reads both. A tree's
 * digest is that of its tar, so it is the same in both.
 */

import { createHash, type Hash } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { constants, createZstdCompress, createZstdDecompress } from "node:zlib";

import { requireFreeSpace } from "./free-space.ts";
import { readerOf } from "./tar-header.ts";
import { unpackTree } from "./tar-reader.ts";
import { packTree, PIECE_BYTES, tooLarge, TREE_BYTES_MAX, type PackOptions } from "./tar-writer.ts";

export const ALGORITHM = "sha256";
/** Trees hold secrets of applications, such as a `.env` that only its owner may read. */
const MODE_PRIVATE = 0o600;
/** What a compressed file begins with, and no tar: a name in UTF-8 cannot. */
const COMPRESSED = Buffer.from([0x28, 0xb5, 0x2f, 0xfd]);
/** Packages of Node get three times smaller, for two seconds of one processor for 400 MB. */
const FAST = { chunkSize: PIECE_BYTES, params: { [constants.ZSTD_c_compressionLevel]: 1 } };

export interface Packed {
  /** Digest in hexadecimal digits. */
  readonly hex: string;
  readonly files: number;
  /** Size of the tar. */
  readonly bytes: number;
}

/** Packs `directory` into the new file `target`, and syncs it. */
export async function packInto(target: string, directory: string, options: PackOptions): Promise<Packed> {
  const hash = createHash(ALGORITHM);
  let files = 0;
  let bytes = 0;
  async function* pieces(): AsyncGenerator<Uint8Array> {
    let waiting: Uint8Array[] = [];
    let waitingBytes = 0;
    for await (const piece of packTree(directory, { ...options, onFile: () => files++ })) {
      bytes += piece.length;
      if (bytes > TREE_BYTES_MAX) throw tooLarge(`${directory} is too large`);
      hash.update(piece);
      waiting.push(piece);
      waitingBytes += piece.length;
      if (waitingBytes < PIECE_BYTES) continue;
      await requireFreeSpace(dirname(target), waitingBytes);
      yield Buffer.concat(waiting);
      waiting = [];
      waitingBytes = 0;
    }
    yield Buffer.concat(waiting);
  }
  const output = createWriteStream(target, { flags: "wx", mode: MODE_PRIVATE });
  await pipeline(pieces, createZstdCompress(FAST), output);
  await using file = await open(target, "r+");
  await file.sync();
  return { hex: hash.digest("hex"), files, bytes };
}

/** Unpacks the file into `directory`, which exists and is empty. Returns the digest of what it has read. */
export async function unpackFrom(path: string, directory: string): Promise<string> {
  const hash = createHash(ALGORITHM);
  await using archive = await openArchive(path);
  const pieces = hashed(archive.content, hash);
  await unpackTree(readerOf(pieces), directory);
  for await (const _ of pieces); // The end of the archive is part of its digest.
  return hash.digest("hex");
}

/** Digest of what the file contains. Undefined if that cannot be read. */
export async function digestOfFile(path: string): Promise<string | undefined> {
  const hash = createHash(ALGORITHM);
  try {
    await using archive = await openArchive(path);
    for await (const _ of hashed(archive.content, hash));
    return hash.digest("hex");
  } catch {
    return undefined; // It is cut, or no longer what was compressed.
  }
}

interface Archive extends AsyncDisposable {
  readonly content: Readable;
}

async function openArchive(path: string): Promise<Archive> {
  const file = await open(path, "r");
  const { buffer } = await file.read(Buffer.alloc(COMPRESSED.length), 0, COMPRESSED.length, 0);
  const input = createReadStream(path, { fd: file, start: 0, highWaterMark: PIECE_BYTES });
  const isCompressed = buffer.equals(COMPRESSED);
  const content = isCompressed ? input.pipe(createZstdDecompress({ chunkSize: PIECE_BYTES })) : input;
  input.on("error", (error) => content.destroy(error));
  return {
    content,
    [Symbol.asyncDispose]: async () => {
      content.destroy();
      input.destroy();
      await file.close();
    },
  };
}

async function* hashed(content: Readable, hash: Hash): AsyncGenerator<Uint8Array> {
  for await (const piece of content as AsyncIterable<Uint8Array>) {
    hash.update(piece);
    yield piece;
  }
}
