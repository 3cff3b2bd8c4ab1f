import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { connectTo } from "../shared/connect-to.ts";

export const whoami: Command = defineCommand({
  description: "docs/operations/security.md#roles says what each role may do.",
  args: [],
  options: connectionOptions,
  examples: [{ line: "holdfast whoami --json | jq -r .role", help: "viewer, operator or admin" }],
  async run({ options, out, environment }) {
    const who = await connectTo(options, environment).admin.whoami();
    out.result(who, () => out.print(who.name === undefined ? who.role : `${who.name}, ${who.role}`));
  },
});
