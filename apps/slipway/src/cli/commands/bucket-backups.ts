/** Lists and reads the backups in a bucket. These functions do not need a running Slipway. */

import type { BackupBucket } from "../../platform/backup/backup-bucket.ts";
import type { BackupInput } from "../../platform/backup/restore.ts";
import {
  bucketAddress,
  readBucketAccess,
  SERVER_SETTINGS,
  UsageError,
  type SettingFlags,
} from "../../platform/config.ts";
import { formatRelative } from "../../text/format-time.ts";
import { formatTable } from "../../text/table.ts";
import type { CommandContext } from "../command-context.ts";

const BYTES_PER_MB = 1024 * 1024;

export function isBucketUrl(input: string): boolean {
  return input.startsWith("s3://");
}

/** Prints the backups at `input`, or else at the configured destination. */
export async function listBackups(context: CommandContext, input: string | undefined): Promise<void> {
  const { options, caller } = context;
  const address =
    input ??
    (options as SettingFlags).backupTo ??
    caller.environment[SERVER_SETTINGS.backupTo.variable] ??
    "";
  if (address === "") throw new UsageError("--list requires a location, such as s3://bucket/prefix.");
  const bucket = await openBackupBucket(context, address);
  const backups = [];
  for (const { name, ...backup } of (await bucket.list()).toReversed()) {
    const bytes = await bucket.sizeOf(name);
    // The schedule may have deleted the backup after the listing.
    if (bytes !== undefined) backups.push({ ...backup, bytes });
  }
  const rows = backups.map(({ url, time, bytes }) => [
    formatRelative(time, Date.now()),
    `${(bytes / BYTES_PER_MB).toFixed(1)} MB`,
    url,
  ]);
  // Never truncate the URLs, because users copy them.
  const terminal = { ...caller.terminal, screen: { isTerminal: false, columns: 0 } };
  context.result(backups, () =>
    rows.length === 0
      ? `${address} contains no backups.`
      : formatTable(["CREATED", "SIZE", "URL"], rows, terminal),
  );
}

/**
 * Returns the backup at `url`. A prefix is rejected, because its newest backup can come from another installation, such as
 * one that started on an empty volume.
 */
export async function openBucketBackup(context: CommandContext, url: string): Promise<BackupInput> {
  const [, address, name] = /^(s3:\/\/.+)\/([^/]+\.tar)$/.exec(bucketAddress("The URL", url)) ?? [];
  if (address === undefined || name === undefined)
    throw new UsageError(
      `${url} is not the URL of a backup. To list the backups there, run: ${context.command(`backup --list ${url}`)}`,
    );
  const bucket = await openBackupBucket(context, address);
  return { name: url, read: () => bucket.read(name) };
}

async function openBackupBucket({ options, caller }: CommandContext, address: string): Promise<BackupBucket> {
  const access = readBucketAccess(options as SettingFlags, caller.environment, caller.folder);
  const { BackupBucket } = await import("../../platform/backup/backup-bucket.ts");
  return new BackupBucket({ ...access, address: bucketAddress("The URL", address) }, caller.environment);
}
