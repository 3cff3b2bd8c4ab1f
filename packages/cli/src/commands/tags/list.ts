import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { showTagInfos } from "../../shared/tags.ts";

export const list: Command = defineCommand({
  args: [{ name: "service", help: "only those of this service", optional: true }],
  options: connectionOptions,
  examples: [{ line: "holdfast tags list", help: "what invocations can be found by" }],
  async run({ args, options, out, environment }) {
    showTagInfos(await connectTo(options, environment).admin.tags.list(args[0]), out);
  },
});
