import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { instantOf } from "../../invocations/filter-options.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { NAME_ARGUMENT, readOverlap, scheduleOptions } from "./schedule-options.ts";

export const backfill: Command = defineCommand({
  description:
    "Runs the times between --from and --to, both included, one after the other. They follow from the present settings, which may " +
    "differ from those of that day. Times of which the history says that they ran are left out.",
  args: [NAME_ARGUMENT],
  options: {
    from: { type: "string", value: "TIME", help: "the first time, or this long ago: 3d" },
    to: { type: "string", value: "TIME", help: "the last time, or this long ago; default now" },
    again: { type: "boolean", help: "also times that ran" },
    overlap: {
      ...scheduleOptions.overlap,
      help: "rule for overlaps; default queue, and allow runs all at once",
    },
    "dry-run": { type: "boolean", help: "show the times, and run none" },
    ...changeOptions,
  },
  examples: [
    {
      line: "holdfast schedules backfill nightly --from 3d --dry-run",
      help: "what did not run in the last three days?",
    },
    {
      line: "holdfast schedules backfill nightly --from 2026-03-01 --to 2026-04-01 --again",
      help: "March once more",
    },
  ],
  async run({ args, options, out, environment }) {
    if (options.from === undefined)
      throw usageError("A backfill needs --from", { hint: "For example: --from 3d" });
    const answer = await connectTo(options, environment).admin.schedules.backfill(args[0] ?? "", {
      from: instantOf(options.from, "--from", out.now),
      to: instantOf(options.to ?? "0s", "--to", out.now),
      again: options.again,
      dryRun: options["dry-run"],
      ...readOverlap(options.overlap),
    });
    out.result(answer, () => {
      const { times, leftOut } = answer;
      for (const time of times) out.print(time);
      const left =
        leftOut === 0 ? "" : `; ${leftOut} left out, which ran or wait already (--again runs them)`;
      const verb = options["dry-run"] ? "would be run" : "handed to the schedule";
      out.note(`${times.length} ${times.length === 1 ? "time" : "times"} ${verb}${left}.`);
    });
  },
});
