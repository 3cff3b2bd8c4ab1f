/** Detects that several installations have written scheduled backups to one location. */

import { readManifest, type BackupLocation } from "@holdfast/server/backup";

import { usageError } from "../cli-error.ts";

/** The number of recent backups that are compared. Each one costs a request. */
const BACKUPS_MAX = 50;

/**
 * Throws if another installation ran concurrently with the one that wrote the last of `names`. Returns a warning if it only
 * wrote earlier backups, because a copy then cannot be distinguished from a replacement of the original.
 */
export async function checkInstallations(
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
