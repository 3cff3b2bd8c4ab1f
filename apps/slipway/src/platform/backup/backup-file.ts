/**
 * A backup is a single tar archive:
 *
 *   slipway-backup.json   `BackupManifest`
 *   …                     files, directories and links by their paths in a data directory, parents first
 *   SHA256                the hash of all preceding bytes
 *
 * The hash comes last, so a backup can be streamed while it is created, and a truncated backup has no hash.
 */

import { createHash } from "node:crypto";

import {
  USTAR_BLOCK_BYTES,
  encodeTarHeader,
  tarPaddedSize,
  tarBlockPadding,
  TarError,
  TAR_NAME_BYTES_MAX,
  type TarHeader,
} from "../../storage/tar-header.ts";
import { FILE_CHUNK_BYTES } from "../../storage/tar-writer.ts";
import { BackupError } from "../backup-error.ts";

/** A pax header is read into memory. */
const PAX_BYTES_MAX = 1024 * 1024;

export const BACKUP_FORMAT = 1;
export const BACKUP_MANIFEST = "slipway-backup.json";
const HASH = "SHA256";
const HASH_BYTES = 64;
const MANIFEST_BYTES_MAX = 16 * FILE_CHUNK_BYTES;

export interface BackupManifest {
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
  /** The setting `restoreWindow`. If it is present, the restored data is passive. */
  readonly restoreWindowMs?: number;
}

export interface BackupEntry<Name = string | Buffer> extends TarHeader<Name> {
  /** Exactly `size` bytes. */
  readonly content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

export async function* packSlipwayBackup(
  manifest: BackupManifest,
  entries: AsyncIterable<BackupEntry>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const text = Buffer.from(`${JSON.stringify(manifest, undefined, 2)}\n`);
  const own = { type: "0", mode: 0o600, target: "", time: Math.floor(Date.parse(manifest.time) / 1_000) };
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield* [
      ...encodeTarHeader({ ...own, path: BACKUP_MANIFEST, size: text.length }),
      text,
      tarBlockPadding(text.length),
    ];
    for await (const entry of entries) {
      yield* encodeTarHeader(entry);
      yield* entry.content;
      yield tarBlockPadding(entry.size);
    }
    yield* encodeTarHeader({ ...own, path: HASH, size: HASH_BYTES });
  }
  const hash = createHash("sha256");
  for await (const chunk of chunks()) {
    hash.update(chunk);
    if (chunk.length > 0) yield chunk;
  }
  yield trailer(hash.digest("hex"));
}

/** Returns the block with the hash, followed by the two empty blocks that end a tar archive. */
function trailer(hash: string): Buffer {
  return Buffer.concat([Buffer.from(hash)], 3 * USTAR_BLOCK_BYTES);
}

/**
 * Reads and verifies a whole backup. If this throws, discard everything that `take` received. `name` is used in messages.
 *
 * @throws BackupError
 */
export async function readBackup(
  stream: AsyncIterable<Uint8Array>,
  name: string,
  take?: (entry: Required<BackupEntry<Buffer>>) => Promise<void>,
): Promise<BackupManifest> {
  const hash = createHash("sha256");
  const plain = createByteReader(stream[Symbol.asyncIterator]());
  const read: ReadBytes = async (bytes) => {
    const chunk = await plain(bytes);
    hash.update(chunk);
    return chunk;
  };
  const first = await readNextTarHeader(read).catch((error: unknown) => {
    if (!(error instanceof TarError)) throw error;
  });
  if (first?.path.toString() !== BACKUP_MANIFEST)
    throw new BackupError("not_a_backup", `${name} is not a Slipway backup.`);
  try {
    const manifest = await readManifest(read, first.size, name);
    for (;;) {
      const entry = await readNextTarHeader(read);
      if (entry === undefined) throw damagedBackupError(name);
      if (entry.path.toString() === HASH) break;
      const content = readContent(read, entry.size);
      // Hide `return`, so that the caller can stop reading without closing the generator.
      const next = (): Promise<IteratorResult<Uint8Array>> => content.next();
      await take?.({ ...entry, content: { [Symbol.asyncIterator]: () => ({ next }) } });
      for await (const _ of content);
    }
    const expected = trailer(hash.digest("hex"));
    if (!expected.equals(await plain(expected.length))) throw damagedBackupError(name);
    return manifest;
  } catch (error) {
    if (!(error instanceof TarError)) throw error;
    throw error.isCut ? new BackupError("backup_cut_off", `${name} is truncated.`) : damagedBackupError(name);
  }
}

async function* readContent(read: ReadBytes, size: number): AsyncGenerator<Uint8Array> {
  for (let left = size; left > 0; left -= FILE_CHUNK_BYTES) {
    const bytes = Math.min(left, FILE_CHUNK_BYTES);
    yield (await read(tarPaddedSize(bytes))).subarray(0, bytes);
  }
}

async function readManifest(read: ReadBytes, size: number, name: string): Promise<BackupManifest> {
  if (size > MANIFEST_BYTES_MAX) throw damagedBackupError(name);
  const text = Buffer.from(await read(tarPaddedSize(size))).toString("utf8", 0, size);
  let manifest: Partial<BackupManifest> | null;
  try {
    manifest = JSON.parse(text) as Partial<BackupManifest> | null;
  } catch {
    throw damagedBackupError(name);
  }
  if ((manifest?.format ?? 0) > BACKUP_FORMAT) throw backupTooNewError(name);
  if (manifest?.format !== BACKUP_FORMAT) throw damagedBackupError(name);
  return manifest as BackupManifest;
}

export function damagedBackupError(name: string): BackupError {
  return new BackupError("backup_damaged", `${name} is corrupt: its contents differ from what was written.`);
}

export function backupTooNewError(name: string): BackupError {
  return new BackupError(
    "backup_too_new",
    `${name} was created by a newer version of Slipway. Upgrade Slipway first.`,
  );
}

/** Reads exactly `bytes` bytes. Throws at the end of the file. */
type ReadBytes = (bytes: number) => Promise<Uint8Array>;

/**
 * Reads the next header. Returns undefined after the last entry. `tar-stream` cannot be used: it decodes pax names as UTF-8, and
 * a backup preserves file names that are not UTF-8.
 */
export async function readNextTarHeader(read: ReadBytes): Promise<Required<TarHeader<Buffer>> | undefined> {
  let long: ReadonlyMap<string, Buffer> = new Map();
  for (;;) {
    const block = Buffer.from(await read(USTAR_BLOCK_BYTES));
    if (block.every((byte) => byte === 0)) return undefined;
    const size = parseNumber(long.get("size") ?? field(block, 124, 12), long.has("size") ? 10 : 8);
    const type = field(block, 156, 1).toString();
    if (type !== "x") {
      const path = long.get("path") ?? field(block, 0, TAR_NAME_BYTES_MAX);
      const target = long.get("linkpath") ?? field(block, 157, TAR_NAME_BYTES_MAX);
      const time = Number.parseInt(field(block, 136, 12).toString(), 8) || 0;
      return { path, type, mode: parseNumber(field(block, 100, 8), 8), size, target, time };
    }
    if (size > PAX_BYTES_MAX) throw new TarError("The archive is corrupt: a header is too long.");
    long = paxRecords(Buffer.from(await read(tarPaddedSize(size))).subarray(0, size));
  }
}

function paxRecords(records: Buffer): ReadonlyMap<string, Buffer> {
  const found = new Map<string, Buffer>();
  for (let offset = 0; offset < records.length;) {
    const length = parseNumber(records.subarray(offset, offset + 10), 10);
    if (length === 0) throw new TarError("The archive is corrupt: a header has an empty record.");
    const record = records.subarray(offset, offset + length - 1);
    const split = record.indexOf("=");
    found.set(record.toString("utf8", record.indexOf(" ") + 1, split), record.subarray(split + 1));
    offset += length;
  }
  return found;
}

function field(block: Buffer, offset: number, bytes: number): Buffer {
  const complete = block.subarray(offset, offset + bytes);
  const end = complete.indexOf(0);
  return end === -1 ? complete : complete.subarray(0, end);
}

function parseNumber(digits: Buffer, base: 8 | 10): number {
  const value = Number.parseInt(digits.toString(), base);
  if (value >= 0) return value;
  throw new TarError("The archive is corrupt: a header has an invalid numeric field.");
}

export function createByteReader(chunks: AsyncIterator<Uint8Array>): ReadBytes {
  let ahead: Uint8Array = new Uint8Array(0);
  return async (bytes) => {
    const parts = [ahead];
    for (let length = ahead.length; length < bytes;) {
      const next = await chunks.next();
      if (next.done === true) throw new TarError("The archive ends in the middle of an entry.", true);
      parts.push(next.value);
      length += next.value.length;
    }
    if (parts.length > 1) ahead = Buffer.concat(parts);
    const requested = ahead.subarray(0, bytes);
    ahead = ahead.subarray(bytes);
    return requested;
  };
}
