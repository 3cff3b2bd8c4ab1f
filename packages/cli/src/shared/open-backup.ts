import { createReadStream, statSync } from "node:fs";
import { resolve } from "node:path";

import { openBackupBucket, BackupDirectory, isS3Address, type BackupLocation } from "@holdfast/server/backup";

import { CliError } from "../cli-error.ts";
import type { Environment } from "../environment.ts";
import { ExitCode } from "../exit-code.ts";
import { checkInstallations } from "./backup-installations.ts";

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
