import { resolve } from "node:path";

import { shownBytes, shownLine } from "@holdfast/protocol";
import { restoreBackup } from "@holdfast/server/backup";

import { defineCommand, type Command } from "../command.ts";
import { backupFailure } from "../server/backup-failure.ts";
import { openBackup } from "../shared/open-backup.ts";

export const restore: Command = defineCommand({
  description:
    "Makes a new data directory from a backup. The backup is checked as a whole before anything gets its place, and an existing " +
    "directory is never changed. Stop the old server before you start one on the restored data: docs/operations/backup.md says what to expect.",
  args: [
    {
      name: "source",
      help: "a backup, or where they are kept, for the newest: a file, a directory, s3://bucket/prefix, or - for stdin",
    },
    { name: "directory", help: "the new data directory" },
  ],
  options: {},
  examples: [
    { line: "holdfast restore /backups/ ./data", help: "the newest one in this directory" },
    {
      line: "holdfast restore s3://backups/shop ./data",
      help: "with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    },
    { line: "age -d -i key.txt shop.tar.age | holdfast restore - ./data", help: "an encrypted one" },
  ],
  async run({ args, out, environment }) {
    const [source = "", target = ""] = args;
    const directory = resolve(environment.directory, target);
    try {
      const { name, contents } = await openBackup(source, environment);
      const { time, position, version, bytes } = await restoreBackup(contents, directory, {
        onManifest: (manifest) => out.note(`Restoring ${shownBytes(manifest.bytes)} from ${shownLine(name)}`),
        onNotice: (message) => out.note(shownLine(message)),
      });
      out.result({ directory, backup: name, time, position, version, bytes }, () => {
        out.print(`${shownLine(directory)} has everything that was acknowledged until ${shownLine(time)}.`);
        out.note("Steps that were recorded later run again when a server starts on it.");
      });
    } catch (error) {
      throw backupFailure(error, directory);
    }
  },
});
