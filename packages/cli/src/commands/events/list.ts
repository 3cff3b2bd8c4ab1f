import type { EventInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { ItemColumn } from "../../output/output.ts";
import { previewText } from "../../output/print-value.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { limitOptions, showRows } from "../../shared/show-rows.ts";
import { eventFilterOptions, readEventFilter } from "./selection.ts";

export const list: Command = defineCommand({
  description: "Lists the retained events, ordered by scope, name, key and time.",
  args: [{ name: "name", help: "name of the events; default all names", optional: true }],
  options: { ...eventFilterOptions, ...limitOptions, ...connectionOptions },
  examples: [
    { line: "holdfast events list --key 4711", help: "list the events of all names that have this key" },
    { line: "holdfast events list order/paid --missed", help: "list the events that found no subscriber" },
  ],
  async run({ args: [name], options, out, environment }) {
    const columns: ReadonlyArray<ItemColumn<EventInfo>> = [
      ["NAME", (event) => event.name, "shrinks"],
      ["KEY", ({ key }) => key, "shrinks"],
      ["SCOPE", ({ scope }) => scope],
      ["ID", ({ id }) => id],
      ["ACCEPTED", ({ acceptedAt }) => relativeTime(acceptedAt, out.now)],
      ["DELIVERED TO", recipientsText, "shrinks"],
      ["PAYLOAD", ({ value }) => previewText(value), "shrinks"],
    ];
    const found = connectClient(options, environment).admin.events.each({
      name,
      ...readEventFilter(options, out.now),
    });
    await showRows(out, found, options, { columns, empty: "No events found." });
  },
});

function recipientsText({ deliveredTo, missed }: EventInfo): string {
  const recipients = (deliveredTo?.join(", ") ?? "unknown") || "none";
  return missed ? `${recipients} (missed)` : recipients;
}
