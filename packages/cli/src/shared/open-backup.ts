import { createReadStream, statSync } from "node:fs";
import { resolve } from "node:path";

import {
  BackupDamagedError,
  BackupDirectory,
  type BackupLocation,
  BackupVersionError,
  isS3Address,
  openBackupBucket,
  readBackupManifest,
} from "@holdfast/server/backup";

import { CliError, usageError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliEnv } from "../process-environment.ts";

export type OpenedBackup = { readonly name: string; readonly contents: AsyncIterable<Uint8Array> };
type Select = typeof selectRestorableBackup;

/** Opens the backup at `source`, or the newest backup if `source` is a directory or a bucket prefix. `select` replaces that choice. */
export async function openBackup(
  source: string,
  environment: CliEnv,
  select?: Select,
): Promise<OpenedBackup> {
  if (source === "-") return { name: "stdin", contents: environment.stdin as AsyncIterable<Buffer> };
  if (isS3Address(source)) {
    const [, parent = source, name] = /^(.*)\/([^/]*\.tar)$/.exec(source) ?? [];
    const location = openBackupBucket(parent, { environment: environment.variables });
    return name === undefined
      ? newest(location, source, select)
      : { name: source, contents: await location.read(name) };
  }
  const path = resolve(environment.directory, source);
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw notFound(`File not found: ${path}`);
  if (found.isDirectory()) return newest(new BackupDirectory(path), path, select);
  return { name: path, contents: createReadStream(path) as AsyncIterable<Buffer> };
}

async function newest(location: BackupLocation, address: string, select?: Select): Promise<OpenedBackup> {
  const names = await location.list();
  const last = names.at(-1);
  if (last === undefined) throw notFound(`No backup found in ${address}`);
  const prefix = `${address.replace(/\/+$/, "")}/`;
  const name = (await select?.(location, names, prefix)) ?? last;
  return { name: prefix + name, contents: await location.read(name) };
}

function notFound(message: string): CliError {
  return new CliError("backup-not-found", message, {
    exitCode: ExitCode.notFound,
    hint: "Backup files are named holdfast-TIME.tar. To use a file with another name, specify its full path.",
  });
}

/** An older backup that is damaged, incompatible, deleted or archived must not prevent a restore. */
function isUnrestorable(error: unknown): boolean {
  const { code = "" } = error as { readonly code?: string };
  if (error instanceof BackupDamagedError || error instanceof BackupVersionError) return true;
  return ["ENOENT", "NoSuchKey", "InvalidObjectState"].includes(code);
}

const CONCURRENT_READS = 25;

/**
 * Returns the newest backup that is not of a passive copy, whose data is older than its name. Throws if the others record several
 * installations, because an active copy cannot be distinguished from a replacement. `names` is oldest first.
 */
export async function selectRestorableBackup(
  location: BackupLocation,
  names: readonly string[],
  prefix: string,
): Promise<string> {
  let selected: string | undefined;
  const newestPaths = new Map<string | undefined, string>();
  for (let start = 0; start < names.length; start += CONCURRENT_READS) {
    const batch = names.slice(start, start + CONCURRENT_READS);
    const manifests = await Promise.all(
      batch.map((name) =>
        location
          .read(name)
          .then(readBackupManifest)
          .catch((error: unknown) => {
            if (isUnrestorable(error)) return undefined;
            throw error;
          }),
      ),
    );
    for (const [index, name] of batch.entries()) {
      const manifest = manifests[index];
      if (manifest?.restoredFrom !== undefined) continue;
      selected = name;
      // Earlier versions record no installation. Their backups can precede an upgrade, but a later one has another source.
      if (manifest === undefined || (manifest.installation === undefined && newestPaths.size === 0)) continue;
      newestPaths.set(manifest.installation, prefix + name);
    }
  }
  if (selected === undefined)
    throw new CliError("backup-not-found", `${prefix} has only backups of passive copies`, {
      exitCode: ExitCode.notFound,
      hint: "Use the original's backup location. To restore the backup of a copy, specify its full path.",
    });
  if (newestPaths.size <= 1) return selected;
  const paths = [...newestPaths.values()].toSorted().join(", ");
  throw usageError(`The backups come from ${newestPaths.size} installations. The newest of each: ${paths}`, {
    hint: "Specify the full path of the backup to restore. Restored or copied data is a new installation, which needs its own backup location.",
  });
}
