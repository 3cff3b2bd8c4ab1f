import { toSingleLine, pickTagColumns, type FailureGroupInfo, type FailureReport } from "@holdfast/protocol";

import { type CliCommand, connectFlags, defineCommand, stringFlag, definedFields } from "../../command.ts";
import { callFilterFlags, parseTimeFlag } from "../../invocations/filter-options.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../../output/output.ts";
import { parseTagArguments } from "../../shared/tags.ts";
import { printOnceOrWatch, watchOption } from "../../shared/watch.ts";

const DAY = "24h";
const VALUES_SHOWN = 3;

export const failures: CliCommand = defineCommand({
  description:
    "Includes invocations that failed permanently, are being retried, or are paused. Failures are grouped by handler, step " +
    "and message, ignoring IDs, numbers, addresses and quoted values. INTRODUCED BY is the deployment in which the failure first appeared. " +
    "To select a group, pass its GROUP to list, restart or resume as --failure-group. " +
    "Each tag column shows the number of affected values and the most frequent ones.",
  args: [{ name: "address", help: "service, or service/handler", optional: true }],
  options: {
    after: stringFlag(
      "TIME",
      `only failures after this time, or newer than a duration such as 2h; default ${DAY}`,
    ),
    tag: callFilterFlags.tag,
    ...watchOption,
    ...connectFlags,
  },
  examples: [
    { line: "holdfast invocations failures", help: "show failures from the last 24 hours" },
    {
      line: "holdfast invocations failures payments --after 1h",
      help: "show one service's failures from the last hour",
    },
    { line: "holdfast invocations failures --tag customer=ada", help: "show one customer's failures" },
  ],
  async run({ args, options, out, client }) {
    const [service, handler] = args[0]?.split("/") ?? [];
    await printOnceOrWatch(options.watch, { client, out }, async () => {
      const report = await client.admin.invocations.failures({
        ...definedFields({ service, handler }),
        ...(options.tag.length === 0 ? {} : { tags: parseTagArguments(options.tag, "--tag customer=ada") }),
        after: new Date(parseTimeFlag(options.after ?? DAY, "--after", out.now)),
      });
      out.result(report, () => show(report, out));
    });
  },
});

function show({ items, completeSince, isOld }: FailureReport, out: CliOutput): void {
  const columns: ReadonlyArray<CliListColumn<FailureGroupInfo>> = [
    ["COUNT", ({ count }) => count, "right"],
    ["IN FLIGHT", ({ open }) => open, "right"],
    ["LOCATION", locationText, "shrinks"],
    ["MESSAGE", ({ message }) => toSingleLine(message), "shrinks"],
    ...pickTagColumns(items).map((name): CliListColumn<FailureGroupInfo> => [
      name.toUpperCase(),
      (group) => valuesText(group, name),
      "shrinks",
    ]),
    ["FIRST", ({ since }) => relativeTime(since, out.now)],
    ["LATEST", ({ newest }) => relativeTime(newest, out.now)],
    ["INTRODUCED BY", ({ newWith }) => newWith && { text: newWith.id, style: "red" }],
    ["GROUP", ({ id }) => id],
  ];
  out.list(items, columns, "No failures in this period.");
  if (completeSince !== undefined)
    out.note(
      `Too many failures to count. Completed invocations are included only if they failed after ${completeSince}.`,
    );
  if (isOld === true) out.note("The store is not writable, so the most recent failures are missing.");
}

/** Formats a tag's values, such as "ada" or "20: ada, bob, cy, …". */
function valuesText({ tags = {} }: FailureGroupInfo, name: string): string {
  const values = Object.hasOwn(tags, name) ? tags[name] : undefined;
  if (values === undefined) return "";
  const { distinct, top } = values;
  const named = top.slice(0, VALUES_SHOWN).map(({ value }) => value);
  return `${distinct === 1 ? "" : `${distinct}: `}${named.join(", ")}${distinct > named.length ? ", …" : ""}`;
}

function locationText({ service, handler, where }: FailureGroupInfo): string {
  return where === undefined ? `${service}/${handler}` : `${service}/${handler}, ${where}`;
}
