/**
 * A backup is a single tar archive:
 *
 *   slipway-backup.json   `Manifest`
 *   …                     files, directories and links by their paths in a data directory, parents first
 *   SHA256                the hash of all preceding bytes
 *
 * The hash comes last, so a backup can be streamed while it is created, and a truncated backup has no hash.
 */

import { createHash } from "node:crypto";

import { BLOCK_BYTES, header, padded, padding, TarError, type Header } from "../../storage/tar-header.ts";
import { PIECE_BYTES } from "../../storage/tar-writer.ts";
import { BackupError } from "./backup-error.ts";
import { readerOf, readHeader, type ReadBytes } from "./backup-headers.ts";

export const FORMAT = 1;
export const MANIFEST = "slipway-backup.json";
const HASH = "SHA256";
const HASH_BYTES = 64;
const MANIFEST_BYTES_MAX = 16 * PIECE_BYTES;
const PRIVATE = 0o600;

export interface Manifest {
  readonly format: number;
  /** The time of the database snapshot, in ISO 8601 format. */
  readonly time: string;
  /** The migrations that have been applied to the rows. */
  readonly schema: readonly string[];
  /** The original data directory. */
  readonly dataDirectory: string;
  /** The approximate size of the backup. */
  readonly bytes: number;
  /** The projects. `dueAt` is the time of a scheduled deletion. */
  readonly projects: readonly { readonly name: string; readonly dueAt?: number }[];
  /** Files that Slipway was not allowed to read. */
  readonly lacks: readonly string[];
}

export interface Entry<Name = string | Buffer> extends Header<Name> {
  /** Exactly `size` bytes. */
  readonly content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export async function* packBackup(
  manifest: Manifest,
  entries: AsyncIterable<Entry>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const text = Buffer.from(`${JSON.stringify(manifest, undefined, 2)}\n`);
  const own = { type: "0", mode: PRIVATE, target: "", time: Math.floor(Date.parse(manifest.time) / 1_000) };
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield* [...header({ ...own, path: MANIFEST, size: text.length }), text, padding(text.length)];
    for await (const entry of entries) {
      yield* header(entry);
      yield* entry.content;
      yield padding(entry.size);
    }
    yield* header({ ...own, path: HASH, size: HASH_BYTES });
  }
  const hash = createHash("sha256");
  for await (const piece of pieces()) {
    hash.update(piece);
    if (piece.length > 0) yield piece;
  }
  yield ending(hash.digest("hex"));
}

/** Returns the block with the hash, followed by the two empty blocks that end a tar archive. */
function ending(hash: string): Buffer {
  return Buffer.concat([Buffer.from(hash)], 3 * BLOCK_BYTES);
}

/**
 * Reads and verifies a whole backup. If this throws, discard everything that `take` received. `name` is used in messages.
 *
 * @throws BackupError
 */
export async function readBackup(
  stream: AsyncIterable<Uint8Array>,
  name: string,
  take?: (entry: Required<Entry<Buffer>>) => Promise<void>,
): Promise<Manifest> {
  const hash = createHash("sha256");
  const plain = readerOf(stream[Symbol.asyncIterator]());
  const read: ReadBytes = async (bytes) => {
    const piece = await plain(bytes);
    hash.update(piece);
    return piece;
  };
  const first = await readHeader(read).catch((error: unknown) => {
    if (!(error instanceof TarError)) throw error;
  });
  if (first?.path.toString() !== MANIFEST)
    throw new BackupError("not_a_backup", `${name} is not a Slipway backup.`);
  try {
    const manifest = await readManifest(read, first.size, name);
    for (;;) {
      const entry = await readHeader(read);
      if (entry === undefined) throw damaged(name);
      if (entry.path.toString() === HASH) break;
      const content = contentOf(read, entry.size);
      // Hide `return`, so that the caller can stop reading without closing the generator.
      const next = (): Promise<IteratorResult<Uint8Array>> => content.next();
      await take?.({ ...entry, content: { [Symbol.asyncIterator]: () => ({ next }) } });
      for await (const _ of content);
    }
    const expected = ending(hash.digest("hex"));
    if (!expected.equals(await plain(expected.length))) throw damaged(name);
    return manifest;
  } catch (error) {
    if (!(error instanceof TarError)) throw error;
    throw error.isCut ? new BackupError("backup_cut_off", `${name} is truncated.`) : damaged(name);
  }
}

async function* contentOf(read: ReadBytes, size: number): AsyncGenerator<Uint8Array> {
  for (let left = size; left > 0; left -= PIECE_BYTES) {
    const bytes = Math.min(left, PIECE_BYTES);
    yield (await read(padded(bytes))).subarray(0, bytes);
  }
}

async function readManifest(read: ReadBytes, size: number, name: string): Promise<Manifest> {
  if (size > MANIFEST_BYTES_MAX) throw damaged(name);
  const text = Buffer.from(await read(padded(size))).toString("utf8", 0, size);
  let manifest: Partial<Manifest> | null;
  try {
    manifest = JSON.parse(text) as Partial<Manifest> | null;
  } catch {
    throw damaged(name);
  }
  if ((manifest?.format ?? 0) > FORMAT) throw tooNew(name);
  if (manifest?.format !== FORMAT) throw damaged(name);
  return manifest as Manifest;
}

export function damaged(name: string): BackupError {
  return new BackupError("backup_damaged", `${name} is corrupt: its contents differ from what was written.`);
}

export function tooNew(name: string): BackupError {
  return new BackupError(
    "backup_too_new",
    `${name} was created by a newer version of Slipway. Upgrade Slipway first.`,
  );
}
