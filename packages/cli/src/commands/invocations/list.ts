import type { Client } from "@holdfast/client";
import {
  closestName,
  INVOCATION_SORTS,
  SORT_DIRECTIONS,
  type InvocationSort,
  type InvocationSummary,
  type SortDirection,
} from "@holdfast/protocol";

import { type CliCommand, connectFlags, defineCommand, stringFlag } from "../../command.ts";
import { callFilterFlags } from "../../invocations/filter-options.ts";
import {
  CALL_SELECTOR_HELP,
  readCallSelection,
  type InvocationSelection,
} from "../../invocations/selection.ts";
import { printInvocations, type ExtraInvocationColumn } from "../../invocations/summary-table.ts";
import { parseChoice, readCount } from "../../shared/option-parsers.ts";
import { PAGE_MAX, pagedItems } from "../../shared/paged-output.ts";

const LIMIT_DEFAULT = 50;

export const list: CliCommand = defineCommand({
  args: [{ name: "address", help: CALL_SELECTOR_HELP, optional: true, many: true }],
  options: {
    ...callFilterFlags,
    sort: stringFlag("COLUMN", `${INVOCATION_SORTS.join(", ")}; default created`),
    order: stringFlag("ORDER", "asc or desc; default: desc for times and durations, asc for text"),
    limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
    all: { type: "boolean", short: "a", help: "show all matching invocations" },
    ...connectFlags,
  },
  examples: [
    { line: "holdfast invocations list", help: "list the most recent invocations" },
    { line: "holdfast invocations list --status paused,backing-off", help: "list stuck invocations" },
    {
      line: "holdfast invocations list --reason decision --order asc",
      help: "list invocations that are waiting for a promise, awakeable or event, oldest first",
    },
    {
      line: "holdfast invocations list --sort duration --after 1d",
      help: "list the slowest invocations of the last 24 hours",
    },
    { line: "holdfast invocations list --tag customer=ada", help: "list one customer's invocations" },
    {
      line: "holdfast invocations list deploy/shop@42",
      help: "list the invocations for one object or workflow key",
    },
    {
      line: "holdfast invocations list --after 1h --result failure --json",
      help: "for scripts: one JSON object per line",
    },
  ],
  async run({ args, options, out, client }) {
    const selection = await readCallSelection(args, options, { client, now: out.now });
    const limit = options.all ? Number.POSITIVE_INFINITY : readCount(options.limit, "--limit", LIMIT_DEFAULT);
    const { sort, order } = options;
    // Send the sort options only if the user specified them, because older servers reject them.
    const sorting = {
      ...(sort === undefined ? {} : { sort: parseChoice(INVOCATION_SORTS, sort, "--sort") }),
      ...(order === undefined ? {} : { order: parseChoice(SORT_DIRECTIONS, order, "--order") }),
    };
    const extras = extraColumns(selection, sorting.sort);
    const rows: InvocationSummary[] = [];
    let printed = 0;
    let isCut = false;
    for await (const summary of listSelected(client, selection, { ...sorting, limit })) {
      isCut = printed === limit;
      if (isCut) break;
      printed += 1;
      if (out.isJson) out.jsonLine(summary);
      else rows.push(summary);
    }
    if (out.isJson) return;
    if (printed === 0)
      out.note(
        `No matching invocations.${await unknownService(client, selection)}${await unknownTag(client, selection)}`,
      );
    else printInvocations(rows, out, extras);
    if (isCut) out.note("More invocations are available. Use --limit N or --all to show them.");
  },
});

type ListView = { readonly sort?: InvocationSort; readonly order?: SortDirection; readonly limit: number };

/** Returns the extra columns to show: the sort column, and the duration if the list is filtered by duration. */
function extraColumns(
  selection: InvocationSelection,
  sort: InvocationSort | undefined,
): readonly ExtraInvocationColumn[] {
  const { longerThan, shorterThan } = selection.kind === "filter" ? selection.filter : {};
  return [
    ...(sort === "duration" || (longerThan ?? shorterThan) !== undefined ? (["duration"] as const) : []),
    ...(sort === "reason" || sort === "deployment" ? [sort] : []),
  ];
}

/**
 * Returns a note if the filter names an unknown service. The server does not treat that as an error, because the service may
 * have been removed.
 */
async function unknownService(client: Client, selection: InvocationSelection): Promise<string> {
  const service = selection.kind === "filter" ? selection.filter.service : undefined;
  if (service === undefined) return "";
  const names = (await client.admin.services.list()).map(({ name }) => name);
  if (names.includes(service)) return "";
  if ((await client.admin.services.retired()).some(({ name }) => name === service)) return "";
  const meant = closestName(service, names);
  return ` Service "${service}" not found.${meant === undefined ? "" : ` Did you mean "${meant}"?`}`;
}

/**
 * Returns a note if the filter names an unknown tag. The server does not treat that as an error, because older invocations
 * may have the tag.
 */
async function unknownTag(client: Client, selection: InvocationSelection): Promise<string> {
  const requested = Object.keys((selection.kind === "filter" ? selection.filter.tags : undefined) ?? {});
  if (requested.length === 0) return "";
  const names = (await client.admin.tags.list()).map(({ name }) => name);
  const unknown = requested.find((name) => !names.includes(name));
  if (unknown === undefined) return "";
  const meant = closestName(unknown, names);
  return ` Tag "${unknown}" is not defined (see holdfast tags list).${meant === undefined ? "" : ` Did you mean "${meant}"?`}`;
}

/** Yields up to one invocation more than the limit, so that the caller can detect a truncated list. */
async function* listSelected(
  client: Client,
  selection: InvocationSelection,
  { limit, ...sorting }: ListView,
): AsyncGenerator<InvocationSummary> {
  const filters =
    selection.kind === "filter" ? [selection.filter] : selection.ids.map((idPrefix) => ({ idPrefix }));
  const view = { ...sorting, limit: Math.min(limit + 1, PAGE_MAX) };
  for (const filter of filters)
    yield* pagedItems((page) => client.admin.invocations.list({ ...filter, ...view, ...page }));
}
