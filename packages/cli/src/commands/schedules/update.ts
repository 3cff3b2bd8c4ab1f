import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { JSON_HELP, readValue } from "../../shared/json-input.ts";
import { choiceOf } from "../../shared/read-option.ts";
import { NAME_ARGUMENT, readScheduleOptions, scheduleOptions } from "./schedule-options.ts";
import { showPlanned } from "./schedule-view.ts";

export const update: Command = defineCommand({
  description:
    "What you set for a schedule that code declares stays so, whatever is deployed, until you unset it.",
  args: [NAME_ARGUMENT],
  options: {
    ...scheduleOptions,
    input: { type: "string", value: "JSON", help: JSON_HELP },
    unset: {
      type: "string",
      value: "OPTION",
      multiple: true,
      help: "back to the value in the code, or to the default",
    },
    ...changeOptions,
  },
  examples: [
    {
      line: 'holdfast schedules update reports/nightly --cron "0 4 * * *"',
      help: "two hours later than the code says",
    },
    { line: "holdfast schedules update reports/nightly --unset cron", help: "as the code says again" },
  ],
  async run({ args, options, out, environment }) {
    const unset = options.unset
      .map((option) => choiceOf([...Object.keys(scheduleOptions), "input"], option, "--unset"))
      .map((option) => [option.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()), null] as const);
    const input = await readValue(options.input, "input", environment);
    const changes = {
      ...Object.fromEntries(unset),
      ...readScheduleOptions(options),
      ...(input === undefined ? {} : { input }),
    };
    if (Object.keys(changes).length === 0)
      throw usageError("Name an option to change", { hint: 'For example: --cron "0 4 * * *"' });
    showPlanned(out, await connectTo(options, environment).admin.schedules.update(args[0] ?? "", changes));
  },
});
