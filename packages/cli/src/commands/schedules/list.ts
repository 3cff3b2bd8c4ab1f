import {
  SCHEDULE_STATUSES,
  scheduleOutcomeText,
  scheduleStatusText,
  scheduleTargetText,
  scheduleTimingText,
  type ScheduleInfo,
} from "@holdfast/protocol";

import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { readChoice, readCount } from "../../shared/read-option.ts";
import { fetchPages } from "../../shared/show-rows.ts";

const LIMIT_DEFAULT = 100;

export const list: Command = defineCommand({
  description: "Schedules declared in code are listed first. Each group is sorted by name.",
  args: [{ name: "prefix", help: "name prefix", optional: true }],
  options: {
    service: stringOption("NAME", "filter by target service"),
    scope: stringOption("SCOPE", "filter by scope"),
    status: { type: "string", value: "STATUS", help: SCHEDULE_STATUSES.join(", ") },
    missed: { type: "boolean", help: "only schedules that have missed an occurrence" },
    limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast schedules list", help: "list all schedules" },
    { line: "holdfast schedules list --missed --json", help: "for scripts: one JSON object per line" },
  ],
  async run({ args: [prefix], options, out, environment }) {
    const { schedules } = connectClient(options, environment).admin;
    const { service, scope, status, missed } = options;
    const limit = readCount(options.limit, "--limit", LIMIT_DEFAULT);
    const filter = {
      ...(prefix === undefined ? {} : { prefix }),
      ...(service === undefined ? {} : { service }),
      ...(scope === undefined ? {} : { scope }),
      ...(status === undefined ? {} : { status: readChoice(SCHEDULE_STATUSES, status, "--status") }),
      ...(missed ? { missed } : {}),
    };
    const { items, hasMore } = await fetchPages(limit, (page) => schedules.list({ ...filter, ...page }));
    if (out.isJson) return items.forEach((info) => out.jsonLine(info));
    const columns: ReadonlyArray<ItemColumn<ScheduleInfo>> = [
      ["NAME", ({ name }) => name],
      ["TARGET", scheduleTargetText, "shrinks"],
      ["TIMING", scheduleTimingText, "shrinks"],
      ["STATUS", scheduleStatusText, "shrinks"],
      ["NEXT", (info) => (info.status === "active" ? relativeTime(info.next[0], out.now) : undefined)],
      ["MISSED", ({ counts }) => counts.missed, "right"],
      [
        "LAST",
        ({ times: [last] }) => (last === undefined ? undefined : scheduleOutcomeText(last)),
        "shrinks",
      ],
    ];
    out.list(
      items,
      columns,
      Object.keys(filter).length > 0 ? "No matching schedules." : "No schedules found.",
    );
    const warned = items.filter(({ warnings }) => warnings !== undefined).map(({ name }) => name);
    if (warned.length > 0)
      out.warnings([
        `Check the timing of ${warned.join(", ")}. For details, run: holdfast schedules describe NAME`,
      ]);
    if (hasMore) out.note("More schedules are available. Use --limit N to show more.");
  },
});
