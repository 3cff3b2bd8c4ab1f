import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { showTagInfos } from "../../shared/tags.ts";

export const list: Command = defineCommand({
  args: [{ name: "service", help: "filter by service", optional: true }],
  options: connectionOptions,
  examples: [{ line: "holdfast tags list", help: "list the tags that you can search by" }],
  async run({ args, options, out, environment }) {
    showTagInfos(await connectClient(options, environment).admin.tags.list(args[0]), out);
  },
});
