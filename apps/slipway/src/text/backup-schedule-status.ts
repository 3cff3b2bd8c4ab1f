import { escapeLine } from "@holdfast/ui/text";

import type { BackupStatus } from "../model/backup-status.ts";
import { formatRelative } from "./format-time.ts";

/** Describes the scheduled backups for `status` and `doctor`. `isFine` is false if an operator must act. */
export function formatBackupStatus(
  { to, everyMs, last, failure, startedAt }: BackupStatus,
  now: number,
): { readonly isFine: boolean; readonly lines: readonly string[] } {
  // Before the first backup, measure from its start, so that a stalled first backup is also reported.
  const since = last?.time ?? startedAt;
  const problems = [
    // The second interval allows for the time that a backup takes.
    since !== undefined && now - since > 2 * everyMs && "The next backup is overdue.",
    last?.omitsFiles === true &&
      "The last backup omits files that Slipway cannot read. To list them, use backup --check.",
    failure !== undefined &&
      `The last attempt failed (${formatRelative(failure.time, now)}): ${escapeLine(failure.message)}`,
  ].filter((problem) => problem !== false);
  const lines = [
    last === undefined
      ? `This installation has no known backup in ${to}.`
      : `The last backup is ${last.url} (${formatRelative(last.time, now)}).`,
    ...problems,
    ...(startedAt === undefined
      ? []
      : [`A backup started ${formatRelative(startedAt, now)} and has not finished.`]),
  ];
  return { isFine: problems.length === 0, lines };
}
