import {
  TAG_GROUP_PREFIX,
  COUNT_GROUP_FIELDS,
  type CountedBy,
  type InvocationCount,
} from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import { filterOptions } from "../../invocations/filter-options.ts";
import { CALL_ADDRESS_HELP, selectInvocations } from "../../invocations/selection.ts";
import { showOrWatch, watchOption } from "../../shared/watch.ts";

export const count: Command = defineCommand({
  args: [{ name: "address", help: CALL_ADDRESS_HELP, optional: true }],
  options: {
    by: stringOption("GROUP", `${COUNT_GROUP_FIELDS.join(", ")}, or ${TAG_GROUP_PREFIX}NAME; default status`),
    ...filterOptions,
    ...watchOption,
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast invocations count", help: "count the invocations in each status" },
    {
      line: "holdfast invocations count --by reason",
      help: "show what in-flight invocations are waiting for",
    },
    {
      line: "holdfast invocations count --by service --status paused",
      help: "count paused invocations by service",
    },
    {
      line: "holdfast invocations count --by tag:customer --status queued",
      help: "count queued calls by customer",
    },
    {
      line: "holdfast invocations count --by handler --result failure --after 1h",
      help: "count failures in the last hour by handler",
    },
  ],
  async run({ args, options, out, client }) {
    const by = parseGrouping(options.by ?? "status");
    const selection = await selectInvocations(args, options, { client, now: out.now });
    if (selection.kind === "ids")
      throw usageError("Invocations cannot be counted by ID", {
        hint: `Specify ${CALL_ADDRESS_HELP.slice(CALL_ADDRESS_HELP.indexOf("service"))}.`,
      });
    await showOrWatch(options.watch, { client, out }, async () => {
      const counts = await client.admin.invocations.count(by, selection.filter);
      out.result(counts, () => {
        const rows = counts.items.map((item) => [groupName(item), String(item.count)]);
        if (rows.length > 0)
          out.table(
            [{ title: by.replace(TAG_GROUP_PREFIX, "").toUpperCase(), shrinks: true }, { title: "COUNT" }],
            rows,
          );
        const { total, distinct } = counts;
        const values =
          distinct === undefined ? "" : `, ${distinct} distinct ${distinct === 1 ? "value" : "values"}`;
        const cut = (distinct ?? 0) > rows.length ? " (most frequent shown)" : "";
        out.note(total === 0 ? "No matching invocations." : `${total} total${values}${cut}`);
      });
    });
  },
});

function parseGrouping(text: string): CountedBy {
  if (text.startsWith(TAG_GROUP_PREFIX)) return text as CountedBy;
  const by = COUNT_GROUP_FIELDS.find((each) => each === text);
  if (by !== undefined) return by;
  throw usageError(`Invocations cannot be counted by "${text}"`, {
    meant: { word: text, candidates: COUNT_GROUP_FIELDS },
    hint: `Use one of ${COUNT_GROUP_FIELDS.join(", ")}, or ${TAG_GROUP_PREFIX}${text} to count by tag.`,
  });
}

function groupName({ status, service, handler, deployment, reason, value }: InvocationCount): string {
  if (handler !== undefined) return `${service}/${handler}`;
  return status ?? service ?? deployment ?? reason ?? value ?? "(none)";
}
