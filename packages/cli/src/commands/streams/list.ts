import { formatDuration, formatBytes, type StreamInfo } from "@holdfast/protocol";

import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { limitOptions, showRows } from "../../shared/show-rows.ts";

export const list: Command = defineCommand({
  args: [],
  options: {
    prefix: stringOption("TEXT", "only streams whose name has this prefix"),
    scope: stringOption("SCOPE", "only streams in this scope; default all scopes"),
    ...limitOptions,
    ...connectionOptions,
  },
  examples: [{ line: "holdfast streams list --prefix build/", help: "list the build logs and their sizes" }],
  async run({ options, out, environment }) {
    const { streams } = connectClient(options, environment).admin;
    const columns: ReadonlyArray<ItemColumn<StreamInfo>> = [
      ["NAME", ({ name }) => name, "shrinks"],
      ["SCOPE", ({ scope }) => scope],
      ["ENTRIES", ({ entries }) => entries, "right"],
      ["SIZE", ({ bytes }) => formatBytes(bytes), "right"],
      ["WRITERS", ({ writers }) => writers, "right"],
      ["WRITTEN", ({ writtenAt }) => relativeTime(writtenAt, out.now)],
      [
        "RETENTION",
        ({ retentionMs }) => (retentionMs === undefined ? "default" : formatDuration(retentionMs)),
      ],
    ];
    const found = streams.each({ prefix: options.prefix, scope: options.scope });
    await showRows(out, found, options, { columns, empty: "No streams found." });
  },
});
