import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { parseTagTarget, TAG_TARGET_HELP } from "../../shared/tags.ts";

export const deleteTag: Command = defineCommand({
  description: "Existing invocations keep the tag.",
  args: [
    { name: "address", help: `${TAG_TARGET_HELP}, as passed to tags set` },
    { name: "name", help: "name of the tag" },
  ],
  options: changeOptions,
  examples: [
    {
      line: "holdfast tags delete billing customer",
      help: "stop tagging new billing invocations with customer",
    },
  ],
  async run({ args: [address = "", name = ""], options, out, environment }) {
    const target = parseTagTarget(address);
    await connectClient(options, environment).admin.tags.delete(target, name);
    out.result({ ...target, name, removed: true }, () => out.print(`${name} removed from ${address}`));
  },
});
