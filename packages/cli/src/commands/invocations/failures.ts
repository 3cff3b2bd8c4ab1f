import { inOneLine, tagColumns, type FailureGroupInfo, type FailureReport } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { filterOptions, instantOf } from "../../invocations/filter-options.ts";
import type { Output } from "../../output/output.ts";
import { relativeTime } from "../../output/time.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { readTags } from "../../shared/tags.ts";
import { showWhile, watchOption } from "../../shared/watch.ts";

const DAY = "24h";
const VALUES_SHOWN = 3;

export const failures: Command = defineCommand({
  description:
    "Groups failed invocations by what went wrong: those that have ended with a failure, and those that are tried again or paused. A " +
    "group has the same message at the same step of the same handler, whatever ids, numbers, addresses and quoted values it names. NEW " +
    "WITH is the deployment with which it began. list, restart and resume take a GROUP with --failure-group. " +
    "The column of a tag says who is hit: how many values it has, and the most frequent.",
  args: [{ name: "address", help: "service, or service/handler", optional: true }],
  options: {
    after: { type: "string", value: "TIME", help: `since this time, or within the last: 2h; default ${DAY}` },
    tag: filterOptions.tag,
    ...watchOption,
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast invocations failures", help: "what went wrong in the last 24 hours" },
    { line: "holdfast invocations failures payments --after 1h", help: "of one service, in the last hour" },
    { line: "holdfast invocations failures --tag customer=ada", help: "of one customer" },
  ],
  async run({ args, options, out, environment }) {
    const client = connectTo(options, environment);
    const [service, handler] = args[0]?.split("/") ?? [];
    await showWhile(options.watch, { client, out }, async () => {
      const report = await client.admin.invocations.failures({
        ...(service === undefined ? {} : { service }),
        ...(handler === undefined ? {} : { handler }),
        ...(options.tag.length === 0 ? {} : { tags: readTags(options.tag, "--tag customer=ada") }),
        after: new Date(instantOf(options.after ?? DAY, "--after", out.now)),
      });
      out.result(report, () => show(report, out));
    });
  },
});

function show({ items, completeSince, isOld }: FailureReport, out: Output): void {
  if (items.length === 0) out.note("Nothing has failed in this time.");
  else {
    const tags = tagColumns(items);
    out.table(
      [
        { title: "COUNT", align: "right" },
        { title: "OPEN", align: "right" },
        { title: "WHERE", shrinks: true },
        { title: "MESSAGE", shrinks: true },
        ...tags.map((name) => ({ title: name.toUpperCase(), shrinks: true })),
        { title: "FIRST" },
        { title: "NEWEST" },
        { title: "NEW WITH" },
        { title: "GROUP" },
      ],
      items.map((group) => [
        String(group.count),
        String(group.open),
        placeOf(group),
        inOneLine(group.message),
        ...tags.map((name) => valuesText(group, name)),
        relativeTime(group.since, out.now) ?? "",
        relativeTime(group.newest, out.now) ?? "",
        group.newWith === undefined ? "" : { text: group.newWith.id, style: "red" },
        group.id,
      ]),
    );
  }
  if (completeSince !== undefined)
    out.note(
      `There are too many to count all: of those that have ended, only failures since ${completeSince}.`,
    );
  if (isOld === true) out.note("The store cannot be written, so the newest failures are missing.");
}

/** Formats a tag's values, such as "ada" or "20: ada, bob, cy, …". */
function valuesText({ tags = {} }: FailureGroupInfo, name: string): string {
  const values = Object.hasOwn(tags, name) ? tags[name] : undefined;
  if (values === undefined) return "";
  const { distinct, top } = values;
  const named = top.slice(0, VALUES_SHOWN).map(({ value }) => value);
  return `${distinct === 1 ? "" : `${distinct}: `}${named.join(", ")}${distinct > named.length ? ", …" : ""}`;
}

function placeOf({ service, handler, where }: FailureGroupInfo): string {
  return where === undefined ? `${service}/${handler}` : `${service}/${handler}, ${where}`;
}
