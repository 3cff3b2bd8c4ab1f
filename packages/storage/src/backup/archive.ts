/**
 * A backup is a single stream: a tar archive of the files in a data directory.
 *
 *     backup.json            the `BackupManifest`
 *     identity.pem           the engine's key, if it is kept in the directory
 *     checkpoint.db          the checkpoint store, as of one commit
 *     checkpoint.db-wal, log/*.segment   only from a stopped directory: the data that is not yet in the store
 *     SHA256SUMS             the hashes of all preceding files, in the format of `sha256sum --check`
 *
 * With several partitions, the store and the log of each one are in `partitions-1/N/`, and the manifest has the layout.
 *
 * The hashes come last, so that files can be streamed before their hashes are known, and so that a truncated stream has no
 * hashes.
 */

import { createHash, type Hash } from "node:crypto";

import type { PartitionLayout, RestoreProtection } from "@holdfast/engine";

import { CHECKPOINT_FILE } from "../engine-data.ts";
import {
  decodeUstarHeader,
  TAR_BLOCK_BYTES,
  encodeUstarHeader,
  tarPaddingSize,
  type TarFileInfo,
} from "./tar.ts";

export const BACKUP_VERSION = 1;
/** The format of a backup with several partitions. Versions without partitions reject it. */
const PARTITIONED_FORMAT = 2;
/** The generation of the partitions in a backup, and therefore in a restored directory. */
export const BACKUP_PARTITION_GENERATION = 1;
const MANIFEST_FILE = "backup.json";
const HASHES_FILE = "SHA256SUMS";
const TEXT_BYTES_MAX = 1024 * 1024;
const HASH_LENGTH = 64;
/** A tar archive ends with two zero blocks. */
const TAR_END_BYTES = 2 * TAR_BLOCK_BYTES;
const PARTITION_PREFIX = /^partitions-1\/\d\d?\//;
const SEGMENT_NAME = /^log\/\d{16}-\d{8,16}\.segment$/;

export type BackupManifest = RestoreProtection & {
  readonly format: number;
  readonly version: string;
  /** The time of the backup, in ISO 8601 format. The backup contains everything that was acknowledged up to this time. */
  readonly time: string;
  /** The log position that the backup reflects. With several partitions, the highest one. */
  readonly position: number;
  readonly bytes: number;
  /** Set if the data has several partitions. */
  readonly layout?: PartitionLayout;
  /**
   * For a stopped directory, the engine time of its newest record. If it is a snapshot, the original ran on from there. For running
   * partitions, the earliest time of their clocks.
   */
  readonly lastRecordAt?: number;
  /** Identifies the data directory or shared log that was backed up. Older versions did not record it. */
  readonly installation?: string | undefined;
};

/** Returns the time from which a restore can lose work, in epoch milliseconds. */
export function backupDataTime({ time, lastRecordAt = Infinity }: BackupManifest): number {
  return Math.min(lastRecordAt, Date.parse(time));
}

/** Returns the name under which a backup stores a file of a partition. */
export function backupEntryName(partition: number, name: string): string {
  return `partitions-${BACKUP_PARTITION_GENERATION}/${partition}/${name}`;
}

export type BackupFile = TarFileInfo & {
  readonly contents: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /** Returns the hex hash of the contents after they have been read. If absent, the hash is computed in this thread. */
  readonly sha256?: () => string;
};

/** The stream is not a backup, is truncated, or was modified. */
export class BackupDamagedError extends Error {
  override readonly name = "BackupDamagedError";
}

/** The backup was created by a newer version of Holdfast. */
export class BackupVersionError extends Error {
  override readonly name = "BackupVersionError";
}

export type PackedBackup = {
  readonly bytes: number;
  readonly contents: AsyncIterable<Uint8Array>;
  /** Releases the backup's source. This is required even if `contents` was read to the end. */
  [Symbol.asyncDispose](): Promise<void>;
};

export function packBackup(
  about: Omit<BackupManifest, "format" | "bytes">,
  files: readonly BackupFile[],
  release: () => Promise<void> | void = () => undefined,
): PackedBackup {
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  const manifest: BackupManifest = { format: backupFormat(about), ...about, bytes };
  const all = [textFile(MANIFEST_FILE, `${JSON.stringify(manifest, undefined, 2)}\n`), ...files];
  const hashesBytes = all.reduce((sum, { name }) => sum + hashLine("0".repeat(HASH_LENGTH), name).length, 0);
  const entries = [...all, { bytes: hashesBytes }];
  return {
    bytes: entries.reduce(
      (sum, entry) => sum + TAR_BLOCK_BYTES + entry.bytes + tarPaddingSize(entry.bytes),
      TAR_END_BYTES,
    ),
    contents: pack(all, Date.parse(about.time) / 1_000),
    [Symbol.asyncDispose]: async () => release(),
  };
}

function backupFormat({ layout }: Pick<BackupManifest, "layout">): number {
  return layout === undefined ? BACKUP_VERSION : PARTITIONED_FORMAT;
}

async function* pack(
  files: readonly BackupFile[],
  modifiedAtS: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  let hashes = "";
  for (const file of files) {
    yield encodeUstarHeader(file, modifiedAtS);
    const hash = file.sha256 === undefined ? createHash("sha256") : undefined;
    let sent = 0;
    for await (const chunk of file.contents) {
      hash?.update(chunk);
      sent += chunk.length;
      yield chunk;
    }
    if (sent !== file.bytes) throw new Error(`${file.name} has ${sent} bytes, expected ${file.bytes}`);
    yield new Uint8Array(tarPaddingSize(sent));
    hashes += hashLine(hash?.digest("hex") ?? file.sha256?.() ?? "", file.name);
  }
  const last = textFile(HASHES_FILE, hashes);
  yield encodeUstarHeader(last, modifiedAtS);
  yield* last.contents;
  yield new Uint8Array(tarPaddingSize(last.bytes) + TAR_END_BYTES);
}

function hashLine(hash: string, name: string): string {
  return `${hash}  ${name}\n`;
}

function textFile(name: string, text: string): TarFileInfo & { readonly contents: readonly Uint8Array[] } {
  const contents = Buffer.from(text);
  return { name, bytes: contents.length, contents: [contents] };
}

export type BackupReadCallbacks = {
  /** Called before the first file. May throw to reject the backup. */
  readonly onManifest: (manifest: BackupManifest) => void;
  /** Called for each file. The returned function receives the contents in chunks, followed by undefined. */
  readonly onFile: (file: TarFileInfo) => (chunk: Uint8Array | undefined) => void;
};

/** Reads and verifies a whole backup. If this rejects, everything that the sink has received must be discarded. */
export async function unpackBackup(
  stream: AsyncIterable<Uint8Array>,
  sink: BackupReadCallbacks,
): Promise<BackupManifest> {
  const reader = new Reader(stream);
  const hashes = new Map<string, string>();
  const manifest = await takeManifest(reader, hashes);
  sink.onManifest(manifest);
  for (;;) {
    const entry = await readEntry(reader);
    if (entry === undefined) throw new BackupDamagedError("The backup is damaged: its hashes are missing");
    if (entry.name === HASHES_FILE) {
      requireHashes(await readText(reader, entry, new Map()), hashes);
      return manifest;
    }
    // An unexpected name could escape the target directory.
    if (!isDataFileName(entry.name) || hashes.has(entry.name))
      throw new BackupDamagedError(
        `The backup is damaged: it contains the unexpected file ${JSON.stringify(entry.name)}`,
      );
    const write = sink.onFile(entry);
    const hash = createHash("sha256");
    await reader.pass(entry.bytes, (chunk) => {
      hash.update(chunk);
      write(chunk);
    });
    write(undefined);
    await finish(reader, entry, hash, hashes);
  }
}

/** Reads only the manifest, without verifying its hash, and closes the stream. */
export async function readBackupManifest(stream: AsyncIterable<Uint8Array>): Promise<BackupManifest> {
  const reader = new Reader(stream);
  try {
    return await takeManifest(reader, new Map());
  } finally {
    await reader.close();
  }
}

async function takeManifest(reader: Reader, hashes: Map<string, string>): Promise<BackupManifest> {
  const head = await readEntry(reader);
  if (head?.name !== MANIFEST_FILE) throw new BackupDamagedError("The file is not a Holdfast backup");
  return parseManifest(await readText(reader, head, hashes));
}

async function readEntry(reader: Reader): Promise<TarFileInfo | undefined> {
  const entry = decodeUstarHeader(await reader.take(TAR_BLOCK_BYTES));
  if (entry === undefined) throw new BackupDamagedError("The file is not a Holdfast backup, or is damaged");
  return entry === "end" ? undefined : entry;
}

async function readText(reader: Reader, entry: TarFileInfo, hashes: Map<string, string>): Promise<string> {
  if (entry.bytes > TEXT_BYTES_MAX)
    throw new BackupDamagedError(`The backup is damaged: ${entry.name} is too large`);
  const bytes = await reader.take(entry.bytes);
  await finish(reader, entry, createHash("sha256").update(bytes), hashes);
  return Buffer.from(bytes).toString("utf8");
}

async function finish(
  reader: Reader,
  entry: TarFileInfo,
  hash: Hash,
  hashes: Map<string, string>,
): Promise<void> {
  hashes.set(entry.name, hash.digest("hex"));
  await reader.take(tarPaddingSize(entry.bytes));
}

function requireHashes(text: string, hashes: ReadonlyMap<string, string>): void {
  const lines = [...hashes].map(([name, hash]) => hashLine(hash, name).trimEnd());
  const listed = text.trimEnd().split("\n");
  const [changed] = [...hashes.keys()].filter((_, index) => lines[index] !== listed[index]);
  if (changed !== undefined || listed.length !== lines.length)
    throw new BackupDamagedError(`The backup is damaged: ${changed ?? "a file"} does not match its hash`);
}

function parseManifest(text: string): BackupManifest {
  let manifest: Partial<BackupManifest> | null;
  try {
    manifest = JSON.parse(text) as Partial<BackupManifest> | null;
  } catch {
    throw new BackupDamagedError(`The backup is damaged: ${MANIFEST_FILE} is not valid JSON`);
  }
  const { format, version, time, position, bytes } = manifest ?? {};
  if (typeof format === "number" && format > PARTITIONED_FORMAT) {
    throw new BackupVersionError(
      `The backup uses format ${format}, which this version of Holdfast does not support. Use version ${String(version)}, which created it, or a newer one`,
    );
  }
  const isComplete =
    format === backupFormat(manifest ?? {}) &&
    typeof version === "string" &&
    typeof time === "string" &&
    !Number.isNaN(Date.parse(time)) &&
    Number.isSafeInteger(position) &&
    Number.isSafeInteger(bytes);
  if (!isComplete) throw new BackupDamagedError(`The backup is damaged: ${MANIFEST_FILE} is incomplete`);
  return manifest as BackupManifest;
}

/** Reads exact numbers of bytes from a stream. */
class Reader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array(0);

  constructor(stream: AsyncIterable<Uint8Array>) {
    this.#chunks = stream[Symbol.asyncIterator]();
  }

  /** Passes the next `bytes` bytes to `give` in chunks. */
  async pass(bytes: number, give: (chunk: Uint8Array) => void): Promise<void> {
    let missing = bytes;
    while (missing > 0) {
      if (this.#rest.length === 0) {
        const next = await this.#chunks.next();
        if (next.done === true) throw new BackupDamagedError("The backup is truncated");
        this.#rest = next.value;
      }
      const chunk = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(chunk.length);
      missing -= chunk.length;
      if (chunk.length > 0) give(chunk);
    }
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  async take(bytes: number): Promise<Uint8Array> {
    const taken = new Uint8Array(bytes);
    let at = 0;
    await this.pass(bytes, (chunk) => {
      taken.set(chunk, at);
      at += chunk.length;
    });
    return taken;
  }
}

/** Returns true for the names of the files that a backup may write to a data directory. */
function isDataFileName(name: string): boolean {
  if (name === "identity.pem") return true;
  const file = name.replace(PARTITION_PREFIX, "");
  return file === CHECKPOINT_FILE || file === `${CHECKPOINT_FILE}-wal` || SEGMENT_NAME.test(file);
}
