import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { callArgs } from "../../handler-calls/call-options.ts";
import { parseCallTarget } from "../../handler-calls/call-target.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { readJson } from "../../shared/json-input.ts";
import { readScheduleOptions, scheduleOptions } from "./schedule-options.ts";
import { showSchedulePlan, showSchedule } from "./schedule-view.ts";

export const create: Command = defineCommand({
  description:
    "Prints a description of the schedule and its next three occurrences. Repeating the command with the same settings has no effect.",
  args: [{ name: "name", help: 'letters, digits, "_", ".", ":", "@" and "-"' }, ...callArgs],
  options: {
    ...scheduleOptions,
    paused: { type: "boolean", help: "create the schedule paused, or pause it if it exists" },
    replace: { type: "boolean", help: "replace an existing schedule with this name, keeping its history" },
    "dry-run": { type: "boolean", help: "show the next occurrences without creating the schedule" },
    ...changeOptions,
  },
  examples: [
    {
      line: `holdfast schedules create nightly --cron "0 2 * * *" --zone Europe/Berlin reports/nightly '{"full":true}'`,
      help: "run every night at 02:00",
    },
    {
      line: "holdfast schedules create sync.acme --every 15m --scope acme crm/sync",
      help: "run every 15 minutes for one customer",
    },
    {
      line: 'holdfast schedules create bills --cron "0 9 L * *" --dry-run bills/send',
      help: "preview the next occurrences",
    },
  ],
  async run({ args, options, out, environment }) {
    const { ref, keyArgs } = parseCallTarget(args[1] ?? "", options.key);
    const [key] = keyArgs;
    const info = await connectClient(options, environment).admin.schedules.create(args[0] ?? "", ref, {
      ...readScheduleOptions(options),
      ...(key === undefined ? {} : { key }),
      input: await readJson(args[2], "input", environment),
      paused: options.paused,
      replace: options.replace,
      dryRun: options["dry-run"],
    });
    if (!options["dry-run"]) return showSchedulePlan(out, info);
    out.result(info, () => showSchedule(out, info));
    out.note("Dry run: the schedule was not created.");
  },
});
