import {
  GROUP_BY_TAG_PREFIX,
  COUNT_GROUP_BY_FIELDS,
  type CountedBy,
  type InvocationGroupCount,
} from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { type CliCommand, connectFlags, defineCommand, stringFlag } from "../../command.ts";
import { callFilterFlags } from "../../invocations/filter-options.ts";
import { CALL_SELECTOR_HELP, readCallSelection } from "../../invocations/selection.ts";
import { printOnceOrWatch, watchOption } from "../../shared/watch.ts";

export const count: CliCommand = defineCommand({
  args: [{ name: "address", help: CALL_SELECTOR_HELP, optional: true }],
  options: {
    by: stringFlag(
      "GROUP",
      `${COUNT_GROUP_BY_FIELDS.join(", ")}, or ${GROUP_BY_TAG_PREFIX}NAME; default status`,
    ),
    ...callFilterFlags,
    ...watchOption,
    ...connectFlags,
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
    const selection = await readCallSelection(args, options, { client, now: out.now });
    if (selection.kind === "ids")
      throw usageError("Invocations cannot be counted by ID", {
        hint: `Specify ${CALL_SELECTOR_HELP.slice(CALL_SELECTOR_HELP.indexOf("service"))}.`,
      });
    await printOnceOrWatch(options.watch, { client, out }, async () => {
      const counts = await client.admin.invocations.count(by, selection.filter);
      out.result(counts, () => {
        const rows = counts.items.map((item) => [groupName(item), String(item.count)]);
        if (rows.length > 0)
          out.table(
            [{ title: by.replace(GROUP_BY_TAG_PREFIX, "").toUpperCase(), shrinks: true }, { title: "COUNT" }],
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
  if (text.startsWith(GROUP_BY_TAG_PREFIX)) return text as CountedBy;
  const by = COUNT_GROUP_BY_FIELDS.find((each) => each === text);
  if (by !== undefined) return by;
  throw usageError(`Invocations cannot be counted by "${text}"`, {
    meant: { word: text, candidates: COUNT_GROUP_BY_FIELDS },
    hint: `Use one of ${COUNT_GROUP_BY_FIELDS.join(", ")}, or ${GROUP_BY_TAG_PREFIX}${text} to count by tag.`,
  });
}

function groupName({ status, service, handler, deployment, reason, value }: InvocationGroupCount): string {
  if (handler !== undefined) return `${service}/${handler}`;
  return status ?? service ?? deployment ?? reason ?? value ?? "(none)";
}
