/** Simple schedule commands whose main argument is the schedule name. */
import { scheduleOutcomeText, formatLine } from "@holdfast/protocol";

import { CliError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { NAME_ARGUMENT, readOverlap, scheduleOptions } from "./schedule-options.ts";
import { showScheduleChange } from "./schedule-view.ts";

export const pause: Command = defineCommand({
  description:
    "Occurrences are skipped until the schedule is resumed, including those already waiting. Runs in progress continue. The schedule's status shows the --reason text.",
  args: [NAME_ARGUMENT],
  options: changeOptions,
  examples: [
    { line: 'holdfast schedules pause nightly --reason "warehouse migration"', help: "pause with a reason" },
  ],
  async run({ args, options, out, environment }) {
    showScheduleChange(out, await connectClient(options, environment).admin.schedules.pause(args[0] ?? ""));
  },
});

export const resume: Command = defineCommand({
  description:
    "The schedule continues with its next occurrence. To run the occurrences that were skipped during the pause, use schedules backfill.",
  args: [NAME_ARGUMENT],
  options: changeOptions,
  examples: [{ line: "holdfast schedules resume nightly", help: "resume a paused schedule" }],
  async run({ args, options, out, environment }) {
    showScheduleChange(out, await connectClient(options, environment).admin.schedules.resume(args[0] ?? ""));
  },
});

export const run: Command = defineCommand({
  description: "Prints the invocation ID. You can also run a paused schedule, which stays paused.",
  args: [NAME_ARGUMENT],
  options: {
    overlap: { ...scheduleOptions.overlap, help: "override the schedule's overlap policy" },
    ...changeOptions,
  },
  examples: [
    { line: "holdfast schedules run nightly", help: "run immediately" },
    {
      line: "holdfast schedules run nightly --overlap allow",
      help: "run even if an earlier run is still in progress",
    },
  ],
  async run({ args, options, out, environment }) {
    const { schedules } = connectClient(options, environment).admin;
    const time = await schedules.run(args[0] ?? "", readOverlap(options.overlap));
    if (time.outcome === "skipped" || time.outcome === "missed") {
      throw new CliError("schedule-not-run", `The run was ${scheduleOutcomeText(time)}`, {
        exitCode: ExitCode.conflict,
        hint: "Use --overlap queue to wait for the earlier run, or --overlap allow to run concurrently.",
      });
    }
    out.result(time, () => out.print(time.invocationId ?? "Queued: waiting for an earlier run."));
  },
});

export const deleteSchedule: Command = defineCommand({
  description: "Also deletes the schedule's history. Runs in progress continue.",
  args: [NAME_ARGUMENT],
  options: changeOptions,
  examples: [{ line: "holdfast schedules delete sync.acme", help: "delete a customer's schedule" }],
  async run({ args, options, out, environment }) {
    const info = await connectClient(options, environment).admin.schedules.delete(args[0] ?? "");
    out.result({ ...info, removed: true }, () => out.print(formatLine(`${info.name} removed`)));
  },
});
