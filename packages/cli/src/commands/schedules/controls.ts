/** The commands that take a schedule's name and little else. */
import { scheduleOutcomeText, shownLine } from "@holdfast/protocol";

import { CliError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { NAME_ARGUMENT, readOverlap, scheduleOptions } from "./schedule-options.ts";
import { showChanged } from "./schedule-view.ts";

export const pause: Command = defineCommand({
  description:
    "Its times are skipped until it is resumed, also those that wait. Runs that have begun go on. The schedule shows the text of --because.",
  args: [NAME_ARGUMENT],
  options: changeOptions,
  examples: [
    { line: 'holdfast schedules pause nightly --because "the warehouse is moving"', help: "with a reason" },
  ],
  async run({ args, options, out, environment }) {
    showChanged(out, await connectTo(options, environment).admin.schedules.pause(args[0] ?? ""));
  },
});

export const resume: Command = defineCommand({
  description: "It goes on with its next time. schedules backfill runs those of the pause.",
  args: [NAME_ARGUMENT],
  options: changeOptions,
  examples: [{ line: "holdfast schedules resume nightly", help: "after a pause" }],
  async run({ args, options, out, environment }) {
    showChanged(out, await connectTo(options, environment).admin.schedules.resume(args[0] ?? ""));
  },
});

export const run: Command = defineCommand({
  description: "Prints the id of the invocation. A paused schedule runs too, and stays paused.",
  args: [NAME_ARGUMENT],
  options: {
    overlap: { ...scheduleOptions.overlap, help: "instead of the schedule's rule for overlaps" },
    ...changeOptions,
  },
  examples: [
    { line: "holdfast schedules run nightly", help: "now" },
    { line: "holdfast schedules run nightly --overlap allow", help: "also beside a run that has not ended" },
  ],
  async run({ args, options, out, environment }) {
    const { schedules } = connectTo(options, environment).admin;
    const time = await schedules.run(args[0] ?? "", readOverlap(options.overlap));
    if (time.outcome === "skipped" || time.outcome === "missed") {
      throw new CliError("schedule-not-run", `The run was ${scheduleOutcomeText(time)}`, {
        exitCode: ExitCode.conflict,
        hint: "With --overlap queue it waits for an earlier run, and with --overlap allow it runs beside it.",
      });
    }
    out.result(time, () => out.print(time.invocationId ?? "It waits for an earlier run."));
  },
});

export const deleteSchedule: Command = defineCommand({
  description: "Its history goes with it. Runs that have begun go on.",
  args: [NAME_ARGUMENT],
  options: changeOptions,
  examples: [{ line: "holdfast schedules delete sync.acme", help: "the customer has left" }],
  async run({ args, options, out, environment }) {
    const info = await connectTo(options, environment).admin.schedules.delete(args[0] ?? "");
    out.result({ ...info, removed: true }, () => out.print(shownLine(`${info.name} removed`)));
  },
});
