/** Storage locations for backups: a directory, or a prefix in an S3-compatible store. */

import { createReadStream, existsSync, readdirSync } from "node:fs";
import { open, readdir, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";

import { redactUrl } from "@holdfast/protocol";
import { requireDiskSpace, FSYNC_CHUNK_BYTES, type PackedBackup } from "@holdfast/storage/backup";
import { NodeDisk } from "@holdfast/storage/internals";
import type { SharedFiles } from "@holdfast/storage/shared";

import { configError } from "../../../base/index.ts";
import { openBucket, type S3Options } from "./s3-address.ts";

const NAME = /^holdfast-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.tar$/;
const PARTIAL = ".partial";
const FILE_MODE = 0o600;
/** A partial backup that has not been modified for this many milliseconds is assumed to be left over from a killed process. */
const ABANDONED_MS = 60 * 60_000;

export interface BackupLocation {
  /** Returns the names of the stored backups, oldest first. */
  list(): Promise<readonly string[]>;
  /** Writes a backup. It appears under `name` only when it is complete. */
  write(name: string, backup: PackedBackup): Promise<void>;
  read(name: string): Promise<AsyncIterable<Uint8Array>>;
  remove(name: string): Promise<void>;
}

/** Returns the file name for a backup created at `now`. */
export function backupName(now: number): string {
  return `holdfast-${new Date(now).toISOString().replaceAll(/[:-]|\.\d+/g, "")}.tar`;
}

/** Returns the start time encoded in a backup's name, in epoch milliseconds. Returns undefined for other files. */
export function parseBackupTime(name: string): number | undefined {
  const parts = NAME.exec(name);
  if (parts === null) return undefined;
  const [, year, month, day, hour, minute, second] = parts;
  const time = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  return Number.isNaN(time) ? undefined : time;
}

export class BackupDirectory implements BackupLocation {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  async list(): Promise<readonly string[]> {
    if (!existsSync(this.#path)) return [];
    return readdirSync(this.#path)
      .filter((name) => parseBackupTime(name) !== undefined)
      .toSorted();
  }

  async write(name: string, backup: PackedBackup): Promise<void> {
    new NodeDisk().makeDirectory(this.#path);
    await writeBackupFile(join(this.#path, name), backup);
  }

  async read(name: string): Promise<AsyncIterable<Uint8Array>> {
    return createReadStream(join(this.#path, name)) as AsyncIterable<Buffer>;
  }

  async remove(name: string): Promise<void> {
    await rm(join(this.#path, name), { force: true });
  }
}

/**
 * Writes a backup to a temporary file next to `path`, and renames it once it is complete and synced. Throws if there is not
 * enough free space, because filling the disk would also block the writes of a server that keeps its data there.
 */
export async function writeBackupFile(path: string, { contents, bytes }: PackedBackup): Promise<void> {
  const directory = dirname(path);
  const partial = path + PARTIAL;
  await removeAbandoned(directory);
  await rm(partial, { force: true });
  requireDiskSpace(directory, bytes);
  const file = await open(partial, "wx", FILE_MODE);
  try {
    let unsynced = 0;
    for await (const chunk of contents) {
      await file.writeFile(chunk);
      unsynced += chunk.length;
      if (unsynced < FSYNC_CHUNK_BYTES) continue;
      await file.datasync();
      unsynced = 0;
    }
    // `bytes` may be only an estimate, so the size is not compared with it. An empty file is always an error.
    if ((await file.stat()).size === 0)
      throw new TypeError(
        "The backup is empty. Its contents can be read only once, so request a new backup.",
      );
    await file.datasync();
    await file.close();
    new NodeDisk().rename(partial, path);
  } catch (error) {
    await file.close().catch(() => undefined);
    await rm(partial, { force: true });
    throw error;
  }
  new NodeDisk().syncDirectory(directory);
}

async function removeAbandoned(directory: string): Promise<void> {
  for (const name of await readdir(directory)) {
    if (!name.endsWith(PARTIAL) || parseBackupTime(name.slice(0, -PARTIAL.length)) === undefined) continue;
    const path = join(directory, name);
    const found = await stat(path).catch(() => undefined);
    if (found !== undefined && found.mtimeMs < Date.now() - ABANDONED_MS) await rm(path, { force: true });
  }
}

export function isS3Address(text: string): boolean {
  return text.startsWith("s3://");
}

/**
 * Opens a backup location. `address` is a directory or "s3://bucket/prefix". Throws `config-invalid` for other URLs, which
 * would otherwise be treated as a local directory.
 */
export function openBackupLocation(address: string, options: S3Options): BackupLocation {
  if (isS3Address(address)) return openBackupBucket(address, options);
  if (/^[a-z][\w+.-]*:\/\//i.test(address))
    throw configError(
      `"${redactUrl(address)}" is not a supported backup location`,
      "Use s3://bucket/prefix or a directory.",
    );
  return new BackupDirectory(address);
}

/** Opens a backup location of the form "s3://bucket/prefix". Throws `config-invalid` if a required setting is missing. */
export function openBackupBucket(address: string, options: S3Options): BackupLocation {
  const { bucket, prefix } = openBucket(address, options);
  return {
    async list() {
      const names = (await bucket.list(`${prefix}holdfast-`)).map((key) => key.slice(prefix.length));
      return names.filter((name) => parseBackupTime(name) !== undefined).toSorted();
    },
    write: (name, { contents, bytes }) => bucket.put(prefix + name, contents, bytes),
    read: (name) => bucket.get(prefix + name),
    remove: (name) => bucket.remove(prefix + name),
  };
}

/** Opens an S3 location as the shared storage for a cluster's checkpoints. */
export function openS3Checkpoints(address: string, options: S3Options): SharedFiles {
  if (!isS3Address(address))
    throw configError(
      `"${redactUrl(address)}" is not a shared location that all servers can read`,
      "Use s3://bucket/prefix.",
    );
  const { bucket, prefix } = openBucket(address, options);
  return {
    list: async () => (await bucket.list(prefix)).map((key) => key.slice(prefix.length)),
    write: (name, contents, bytes) => bucket.put(prefix + name, contents, bytes),
    read: async function* (name) {
      yield* await bucket.get(prefix + name);
    },
    remove: (name) => bucket.remove(prefix + name),
  };
}
