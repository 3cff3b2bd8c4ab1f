import { auditActionText, type AuditEntry } from "@holdfast/protocol";

import { type CliCommand, connectFlags, defineCommand, stringFlag, definedFields } from "../command.ts";
import { parseTimeFlag } from "../invocations/filter-options.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import { readCount } from "../shared/option-parsers.ts";
import { fetchPages } from "../shared/paged-output.ts";

const LIMIT_DEFAULT = 50;

export const audit: CliCommand = defineCommand({
  description:
    "Lists changes made through the admin API, newest first. Rejected requests appear only in the server log.",
  args: [
    {
      name: "text",
      help: "filter by text in the target, detail or reason, or by invocation ID",
      optional: true,
    },
  ],
  options: {
    name: stringFlag("NAME", "filter by token name"),
    action: stringFlag("ACTION", "filter by action as shown by --json, e.g. kill"),
    after: stringFlag("TIME", "only entries after this time, or newer than a duration such as 2h"),
    before: stringFlag("TIME", "only entries before this time, or older than a duration such as 2h"),
    limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
    ...connectFlags,
  },
  examples: [
    { line: "holdfast audit --after 1d", help: "show changes from the last 24 hours" },
    { line: "holdfast audit shop@42", help: "show changes that mention shop@42" },
    { line: "holdfast audit --action kill --json", help: "for scripts: one JSON object per line" },
  ],
  async run({ args, options, out, admin }) {
    const limit = readCount(options.limit, "--limit", LIMIT_DEFAULT);
    const { name, action, after, before } = options;
    const filter = {
      ...definedFields({ contains: args[0], name, action }),
      ...(after === undefined ? {} : { after: parseTimeFlag(after, "--after", out.now) }),
      ...(before === undefined ? {} : { before: parseTimeFlag(before, "--before", out.now) }),
    };
    const { items, hasMore } = await fetchPages(limit, (page) => admin.audit({ ...filter, ...page }));
    if (out.isJson) for (const entry of items) out.jsonLine(entry);
    else show(items, Object.keys(filter).length > 0, out);
    if (hasMore) out.note("More entries are available. Use --limit N to show more.");
  },
});

function show(entries: readonly AuditEntry[], isFiltered: boolean, out: CliOutput): void {
  const columns: ReadonlyArray<CliListColumn<AuditEntry>> = [
    ["TIME", ({ at }) => relativeTime(at, out.now)],
    ["ACTOR", ({ name, from }) => name ?? from ?? "the server"],
    ["ACTION", ({ action }) => auditActionText(action)],
    ["TARGET", ({ target }) => target, "shrinks"],
    [
      "DETAIL",
      ({ detail, value }) => [detail, value].filter((text) => text !== undefined).join(": "),
      "shrinks",
    ],
    ["OUTCOME", ({ outcome }) => outcome, "shrinks"],
    ["REASON", ({ reason }) => reason, "shrinks"],
  ];
  out.list(entries, columns, isFiltered ? "No matching entries." : "The audit log is empty.");
}
