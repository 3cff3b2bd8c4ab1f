import { createReadStream, statSync } from "node:fs";
import { resolve } from "node:path";

import {
  BackupDirectory,
  type BackupLocation,
  isS3Address,
  openBackupBucket,
  readManifest,
} from "@holdfast/server/backup";

import { CliError, usageError } from "../cli-error.ts";
import type { Environment } from "../environment.ts";
import { ExitCode } from "../exit-code.ts";

export type OpenedBackup = { readonly name: string; readonly contents: AsyncIterable<Uint8Array> };
type Warn = (message: string) => void;

/** Opens the backup at `source`, or the newest backup if `source` is a directory or a bucket prefix. `warn` enables `checkInstallations`. */
export async function openBackup(
  source: string,
  environment: Environment,
  warn?: Warn,
): Promise<OpenedBackup> {
  if (source === "-") return { name: "stdin", contents: environment.stdin as AsyncIterable<Buffer> };
  if (isS3Address(source)) {
    const [, parent = source, name] = /^(.*)\/([^/]*\.tar)$/.exec(source) ?? [];
    const location = openBackupBucket(parent, { environment: environment.variables });
    return name === undefined
      ? newest(location, source, warn)
      : { name: source, contents: await location.read(name) };
  }
  const path = resolve(environment.directory, source);
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw notFound(`File not found: ${path}`);
  if (found.isDirectory()) return newest(new BackupDirectory(path), path, warn);
  return { name: path, contents: createReadStream(path) as AsyncIterable<Buffer> };
}

async function newest(location: BackupLocation, address: string, warn?: Warn): Promise<OpenedBackup> {
  const names = await location.list();
  const name = names.at(-1);
  if (name === undefined) throw notFound(`No backup found in ${address}`);
  const warning = warn && (await checkInstallations(location, names));
  if (warning !== undefined) warn?.(warning);
  return { name: `${address.replace(/\/+$/, "")}/${name}`, contents: await location.read(name) };
}

function notFound(message: string): CliError {
  return new CliError("backup-not-found", message, {
    exitCode: ExitCode.notFound,
    hint: "Backup files are named holdfast-TIME.tar. To use a file with another name, specify its full path.",
  });
}

/** The number of recent backups that are compared. Each one costs a request. */
const BACKUPS_MAX = 50;

/**
 * Throws if another installation ran concurrently with the one that wrote the last of `names`. Returns a warning if it only
 * wrote earlier backups, because a copy then cannot be distinguished from a replacement of the original.
 */
async function checkInstallations(
  location: BackupLocation,
  names: readonly string[],
): Promise<string | undefined> {
  const recent = names.slice(-BACKUPS_MAX);
  // An older backup that is damaged or archived must not prevent a restore.
  const manifests = await Promise.all(
    recent.map((name) =>
      location
        .read(name)
        .then(readManifest)
        .catch(() => undefined),
    ),
  );
  const installations = manifests.map((manifest) => manifest?.installation);
  const selected = installations.at(-1);
  const other = installations.findLastIndex((each) => each !== undefined && each !== selected);
  if (selected === undefined || other < 0) return undefined;
  const message = `Different installations wrote the backups ${recent.at(-1)} and ${recent[other]}`;
  if (other < installations.indexOf(selected))
    return `${message}. This is expected after a restore or a move. If a copy, such as a staging server, wrote the newer one, restore the older one instead.`;
  throw usageError(`${message}, and they ran concurrently`, {
    hint: "Specify the full path of the backup to restore, and give each installation its own backup.to.",
  });
}
