import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { connectClient } from "../shared/connect-client.ts";

export const whoami: Command = defineCommand({
  description: "See docs/operations/security.md#roles for the permissions of each role.",
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast whoami --json | jq -r .role", help: "print the role: viewer, operator or admin" },
  ],
  async run({ options, out, environment }) {
    const who = await connectClient(options, environment).admin.whoami();
    out.result(who, () => out.print(who.name === undefined ? who.role : `${who.name}, ${who.role}`));
  },
});
