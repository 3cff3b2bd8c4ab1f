import { callArgs } from "../../calling/call-options.ts";
import { callTarget } from "../../calling/call-target.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { readValue } from "../../shared/json-input.ts";
import { readScheduleOptions, scheduleOptions } from "./schedule-options.ts";
import { showPlanned, showSchedule } from "./schedule-view.ts";

export const create: Command = defineCommand({
  description:
    "Prints the meaning of the schedule and its next three times. Repeating the command with the same settings changes nothing.",
  args: [{ name: "name", help: 'letters, digits, "_", ".", ":", "@" and "-"' }, ...callArgs],
  options: {
    ...scheduleOptions,
    paused: { type: "boolean", help: "create it paused, or pause it if it exists" },
    replace: { type: "boolean", help: "take the place of a schedule with this name, and keep its history" },
    "dry-run": { type: "boolean", help: "show its next times, and create nothing" },
    ...changeOptions,
  },
  examples: [
    {
      line: `holdfast schedules create nightly --cron "0 2 * * *" --zone Europe/Berlin reports/nightly '{"full":true}'`,
      help: "every night at two",
    },
    {
      line: "holdfast schedules create sync.acme --every 15m --scope acme crm/sync",
      help: "for one customer",
    },
    {
      line: 'holdfast schedules create bills --cron "0 9 L * *" --dry-run bills/send',
      help: "when would it run?",
    },
  ],
  async run({ args, options, out, environment }) {
    const { ref, keyArgs } = callTarget(args[1] ?? "", options.key);
    const [key] = keyArgs;
    const info = await connectTo(options, environment).admin.schedules.create(args[0] ?? "", ref, {
      ...readScheduleOptions(options),
      ...(key === undefined ? {} : { key }),
      input: await readValue(args[2], "input", environment),
      paused: options.paused,
      replace: options.replace,
      dryRun: options["dry-run"],
    });
    if (!options["dry-run"]) return showPlanned(out, info);
    out.result(info, () => showSchedule(out, info));
    out.note("Nothing was created.");
  },
});
