import { countNoun } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, type Command, defineCommand, stringOption } from "../../command.ts";
import { readInstant } from "../../invocations/filter-options.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { NAME_ARGUMENT, readOverlap, scheduleOptions } from "./schedule-options.ts";

export const backfill: Command = defineCommand({
  description:
    "Runs the occurrences from --from to --to, inclusive, one at a time. The occurrences are computed from the current settings. " +
    "Those that already ran are skipped. If the history does not show whether an occurrence ran, the command fails and starts nothing.",
  args: [NAME_ARGUMENT],
  options: {
    from: stringOption(
      "TIME",
      "start of the range: a time, a date in the schedule's time zone, or a duration ago, e.g. 3d",
    ),
    to: stringOption("TIME", "end of the range; a date includes that whole day; default now"),
    again: { type: "boolean", help: "also run occurrences that already ran, except retained workflow runs" },
    "include-unknown": { type: "boolean", help: "also run occurrences that may already have run" },
    overlap: {
      ...scheduleOptions.overlap,
      help: "overlap policy; default queue; allow runs them all concurrently",
    },
    "dry-run": { type: "boolean", help: "list the occurrences without running them" },
    ...changeOptions,
  },
  examples: [
    {
      line: "holdfast schedules backfill nightly --from 3d --dry-run",
      help: "list the occurrences of the last three days that did not run",
    },
    {
      line: "holdfast schedules backfill nightly --from 2026-03-01 --to 2026-03-31 --again",
      help: "run all of March again",
    },
  ],
  async run({ args, options, out, environment }) {
    if (options.from === undefined)
      throw usageError("A backfill requires --from", { hint: "For example: --from 3d" });
    const response = await connectClient(options, environment).admin.schedules.backfill(args[0] ?? "", {
      from: parseBound(options.from, "--from", out.now),
      to: parseBound(options.to ?? "0s", "--to", out.now),
      again: options.again,
      ...(options["include-unknown"] ? { includeUnknown: true } : {}),
      dryRun: options["dry-run"],
      ...readOverlap(options.overlap),
    });
    out.result(response, () => {
      const { times, leftOut } = response;
      for (const time of times) out.print(time);
      const left =
        leftOut === 0 ? "" : `; ${leftOut} skipped as already run or waiting (use --again to include them)`;
      const verb = options["dry-run"] ? "would run" : "submitted";
      out.note(`${countNoun(times.length, "occurrence")} ${verb}${left}.`);
    });
  },
});

/** Parses a range bound. A date is not converted to an instant, because only the server knows the schedule's time zone. */
function parseBound(text: string, option: string, now: number): string {
  const instant = readInstant(text, option, now);
  return /^\d{4}[-/]\d\d?[-/]\d\d?$/.test(text.trim()) ? instant.slice(0, "2030-01-31".length) : instant;
}
