import { defineCommand, type CliCommand } from "../command.ts";

export const help: CliCommand = defineCommand({
  args: [
    {
      name: "command",
      help: "command to show help for; omit it to list all commands",
      optional: true,
      many: true,
    },
  ],
  examples: [
    { line: "holdfast help", help: "list all commands" },
    { line: "holdfast help invocations cancel", help: "show the options and examples of a command" },
  ],
  run: ({ args, help: show }) => show(args),
});
