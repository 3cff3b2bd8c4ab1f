import { resolve } from "node:path";

import { formatBytes, formatDuration, escapeLine } from "@holdfast/protocol";
import { restoreWithReport } from "@holdfast/server/backup";

import { defineCommand, type CliCommand } from "../command.ts";
import { toBackupError } from "../server/backup-failure.ts";
import { openBackup, selectRestorableBackup } from "../shared/open-backup.ts";

export const restore: CliCommand = defineCommand({
  description:
    "The whole backup is verified before the new directory is put in place. An existing " +
    "directory is never modified. If the backup has a restore window, the data is passive until holdfast activate. Otherwise, or with --activate, stop the old server before " +
    "you start a server on the restored data. See docs/operations/backup.md.",
  args: [
    {
      name: "source",
      help: "a backup file, - for stdin, or a directory or s3://bucket/prefix to restore its newest backup",
    },
    { name: "directory", help: "the new data directory" },
  ],
  options: {
    activate: { type: "boolean", help: "make data with a restore window active instead of passive" },
  },
  examples: [
    { line: "holdfast restore /backups/ ./data", help: "restore the newest backup in a directory" },
    { line: "holdfast restore /backups/ ./data --activate", help: "replace a server that has stopped" },
    {
      line: "holdfast restore s3://backups/shop ./data",
      help: "restore from S3, using the keys or the role in the AWS_ variables",
    },
    {
      line: "age -d -i key.txt shop.tar.age | holdfast restore - ./data",
      help: "restore an encrypted backup",
    },
  ],
  async run({ args, options, out, environment }) {
    const [source = "", target = ""] = args;
    const directory = resolve(environment.directory, target);
    try {
      const { name, contents } = await openBackup(source, environment, selectRestorableBackup);
      const { manifest, report } = await restoreWithReport(contents, directory, {
        activate: options.activate,
        onManifest: ({ bytes }) => out.note(`Restoring ${formatBytes(bytes)} from ${escapeLine(name)}`),
        onNotice: (message) => out.note(escapeLine(message)),
      });
      const { time, position, version, bytes, restoredFrom = time } = manifest;
      const { lost, checks, warnings, isPassive } = report;
      out.result({ directory, backup: name, time, position, version, bytes, ...report }, () => {
        out.print(
          `${escapeLine(directory)} contains everything acknowledged up to ${escapeLine(restoredFrom)}.`,
        );
        if (!isPassive)
          out.note("Steps recorded after that time will run again when a server starts on this directory.");
        const period = formatDuration(Date.parse(lost.until) - Date.parse(lost.from), 2);
        out.note(
          `The restore loses up to ${period}, from ${escapeLine(lost.from)} until the original stopped:`,
        );
        for (const { message } of checks) out.note(`  - ${message}`);
        out.warnings(warnings.map((warning) => escapeLine(warning)));
        if (isPassive)
          out.note(
            "The data is passive: a server only serves reads. When the original has stopped, start a server on this directory, and run holdfast activate.",
          );
      });
    } catch (error) {
      throw toBackupError(error, directory);
    }
  },
});
