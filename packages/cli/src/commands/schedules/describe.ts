import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { NAME_ARGUMENT } from "./schedule-options.ts";
import { showSchedule } from "./schedule-view.ts";

export const describe: Command = defineCommand({
  args: [NAME_ARGUMENT],
  options: connectionOptions,
  examples: [
    { line: "holdfast schedules describe nightly", help: "show recent outcomes and the next occurrences" },
  ],
  async run({ args, options, out, environment }) {
    const info = await connectClient(options, environment).admin.schedules.get(args[0] ?? "");
    out.result(info, () => showSchedule(out, info));
  },
});
