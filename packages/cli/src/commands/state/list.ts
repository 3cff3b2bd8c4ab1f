import type { ObjectInfo, ObjectList, StateKeyInfo } from "@holdfast/protocol";

import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { ItemColumn, Output } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { readCount } from "../../shared/read-option.ts";

const LIMIT_DEFAULT = 100;
const PAGE_MAX = 1_000;

const KEY_COLUMNS: ReadonlyArray<ItemColumn<StateKeyInfo>> = [
  ["KEY", ({ key }) => key, "shrinks"],
  ["VERSION", ({ version }) => version, "right"],
  ["ENTRIES", ({ entries }) => entries, "right"],
  ["BYTES", ({ bytes }) => bytes, "right"],
  ["LISTS", ({ lists }) => lists, "right"],
  ["LOCKED BY", ({ lockedBy }) => lockedBy],
  ["QUEUED", ({ queued }) => queued, "right"],
];

export const list: Command = defineCommand({
  args: [
    {
      name: "service",
      help: "an object or workflow, to list its keys in order; omit it to list the keys of all objects, longest queue first",
      optional: true,
    },
  ],
  options: {
    prefix: stringOption("TEXT", "only keys with this prefix, longest queue first"),
    limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
    all: { type: "boolean", short: "a", help: "show all keys" },
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast state list", help: "list the keys with the longest queues, and their lock holders" },
    { line: "holdfast state list counter --prefix ada", help: "find a key" },
    { line: "holdfast state list counter", help: "list the keys of one object, and their lock holders" },
    { line: "holdfast state list counter --all --json | jq -r .key", help: "for scripts: one key per line" },
  ],
  async run({ args, options, out, environment }) {
    const { state } = connectClient(options, environment).admin;
    const limit = options.all ? Number.POSITIVE_INFINITY : readCount(options.limit, "--limit", LIMIT_DEFAULT);
    const [service] = args;
    if (service === undefined || options.prefix !== undefined) {
      const found = await state.objects({
        ...(service === undefined ? {} : { service }),
        ...(options.prefix === undefined ? {} : { prefix: options.prefix }),
        limit: Math.min(limit, PAGE_MAX),
      });
      showObjects(found, out);
      return;
    }
    const keys: StateKeyInfo[] = [];
    let printed = 0;
    let cursor: string | undefined;
    do {
      const pageSize = Math.min(limit - printed, PAGE_MAX);
      const page = await state.list(service, {
        limit: pageSize,
        ...(cursor === undefined ? {} : { cursor }),
      });
      if (out.isJson) for (const item of page.items) out.jsonLine(item);
      else keys.push(...page.items);
      printed += page.items.length;
      cursor = page.nextCursor;
    } while (cursor !== undefined && printed < limit);
    if (out.isJson) return;
    out.list(keys, KEY_COLUMNS, "No state found.");
    if (cursor !== undefined) out.note("More keys are available. Use --limit N or --all to show them.");
  },
});

function showObjects({ items, hasMore }: ObjectList, out: Output): void {
  if (out.isJson) {
    for (const item of items) out.jsonLine(item);
    return;
  }
  const columns: ReadonlyArray<ItemColumn<ObjectInfo>> = [
    ["QUEUED", ({ queued }) => queued, "right"],
    ["KEY", ({ service, key }) => `${service}/${key}`, "shrinks"],
    ["SCOPE", ({ scope }) => scope],
    ["HELD BY", ({ heldBy, lockedBy }) => (heldBy === undefined ? "" : `${heldBy}, ${lockedBy}`)],
    ["SINCE", ({ heldSince }) => relativeTime(heldSince, out.now)],
    ["ENTRIES", ({ entries }) => entries, "right"],
    ["LISTS", ({ lists }) => lists, "right"],
  ];
  out.list(items, columns, "No matching keys have state or are locked.");
  if (hasMore) out.note("More keys are available. Specify a service or --prefix to narrow the list.");
}
