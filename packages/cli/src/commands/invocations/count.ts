import { BY_TAG, COUNTED_BY, type CountedBy, type InvocationCount } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { filterOptions } from "../../invocations/filter-options.ts";
import { ADDRESS_HELP, selectionOf } from "../../invocations/selection.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { showWhile, watchOption } from "../../shared/watch.ts";

export const count: Command = defineCommand({
  args: [{ name: "address", help: ADDRESS_HELP, optional: true }],
  options: {
    by: {
      type: "string",
      value: "GROUP",
      help: `${COUNTED_BY.join(", ")}, or ${BY_TAG}NAME; default status`,
    },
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
  async run({ args, options, out, environment }) {
    const by = groupingOf(options.by ?? "status");
    const client = connectTo(options, environment);
    const selection = await selectionOf(args, options, { client, now: out.now });
    if (selection.kind === "ids")
      throw usageError("Invocations cannot be counted by ID", {
        hint: `Specify ${ADDRESS_HELP.slice(ADDRESS_HELP.indexOf("service"))}.`,
      });
    await showWhile(options.watch, { client, out }, async () => {
      const counts = await client.admin.invocations.count(by, selection.filter);
      out.result(counts, () => {
        const rows = counts.items.map((item) => [groupName(item), String(item.count)]);
        if (rows.length > 0)
          out.table(
            [{ title: by.replace(BY_TAG, "").toUpperCase(), shrinks: true }, { title: "COUNT" }],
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

function groupingOf(text: string): CountedBy {
  if (text.startsWith(BY_TAG)) return text as CountedBy;
  const by = COUNTED_BY.find((each) => each === text);
  if (by !== undefined) return by;
  throw usageError(`Invocations cannot be counted by "${text}"`, {
    meant: { word: text, candidates: COUNTED_BY },
    hint: `Use one of ${COUNTED_BY.join(", ")}, or ${BY_TAG}${text} to count by tag.`,
  });
}

function groupName({ status, service, handler, deployment, reason, value }: InvocationCount): string {
  if (handler !== undefined) return `${service}/${handler}`;
  return status ?? service ?? deployment ?? reason ?? value ?? "(none)";
}
