import { formatBytes, type ListInfo } from "@holdfast/protocol";

import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { limitOptions, showRows } from "../../shared/show-rows.ts";

const COLUMNS: ReadonlyArray<ItemColumn<ListInfo>> = [
  ["KEY", ({ service, key }) => `${service}/${key}`, "shrinks"],
  ["SCOPE", ({ scope }) => scope],
  ["NAME", ({ name }) => name],
  ["ITEMS", ({ length }) => length, "right"],
  ["SIZE", ({ bytes }) => formatBytes(bytes), "right"],
];

export const list: Command = defineCommand({
  args: [{ name: "service", help: "an object or workflow; omit it to list all lists", optional: true }],
  options: {
    prefix: stringOption("TEXT", "only keys with this prefix"),
    scope: stringOption("SCOPE", "only keys in this scope; default all scopes"),
    ...limitOptions,
    ...connectionOptions,
  },
  examples: [{ line: "holdfast lists list chat --prefix ada", help: "find the lists of a key" }],
  async run({ args: [service], options, out, environment }) {
    const { lists } = connectClient(options, environment).admin;
    const found = lists.each({ service, prefix: options.prefix, scope: options.scope });
    await showRows(out, found, options, { columns: COLUMNS, empty: "No lists found." });
  },
});
