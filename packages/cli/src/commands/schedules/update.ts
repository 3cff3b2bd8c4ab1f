import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { JSON_HELP, readJson } from "../../shared/json-input.ts";
import { readChoice } from "../../shared/read-option.ts";
import { NAME_ARGUMENT, readScheduleOptions, scheduleOptions } from "./schedule-options.ts";
import { showSchedulePlan } from "./schedule-view.ts";

export const update: Command = defineCommand({
  description:
    "For a schedule declared in code, your changes override the code across deployments until you remove them with --unset.",
  args: [NAME_ARGUMENT],
  options: {
    ...scheduleOptions,
    input: { type: "string", value: "JSON", help: JSON_HELP },
    unset: {
      type: "string",
      value: "OPTION",
      multiple: true,
      help: "reset an option to its value in the code, or to the default",
    },
    ...changeOptions,
  },
  examples: [
    {
      line: 'holdfast schedules update reports/nightly --cron "0 4 * * *"',
      help: "override the cron expression in the code",
    },
    { line: "holdfast schedules update reports/nightly --unset cron", help: "remove the override" },
  ],
  async run({ args, options, out, environment }) {
    const unset = options.unset
      .map((option) => readChoice([...Object.keys(scheduleOptions), "input"], option, "--unset"))
      .map((option) => [option.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()), null] as const);
    const input = await readJson(options.input, "input", environment);
    const changes = {
      ...Object.fromEntries(unset),
      ...readScheduleOptions(options),
      ...(input === undefined ? {} : { input }),
    };
    if (Object.keys(changes).length === 0)
      throw usageError("Specify at least one option to change", { hint: 'For example: --cron "0 4 * * *"' });
    showSchedulePlan(
      out,
      await connectClient(options, environment).admin.schedules.update(args[0] ?? "", changes),
    );
  },
});
