import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { readTags, showTagInfos, parseTagTarget, TAG_TARGET_HELP } from "../../shared/tags.ts";

export const set: Command = defineCommand({
  description:
    "Works with handlers of any SDK. The tag applies to new invocations, persists across deployments, and overrides a " +
    "handler's own tag with the same name. Tags are visible to anyone who can list invocations, including viewers, who cannot see inputs.",
  args: [
    { name: "address", help: TAG_TARGET_HELP },
    {
      name: "tag",
      help: "NAME=PATH, where PATH is a JSON path into the input; the leading $. is optional",
      many: true,
    },
  ],
  options: changeOptions,
  examples: [
    {
      line: "holdfast tags set billing customer=customer.id",
      help: "define a tag for all handlers of a service",
    },
    {
      line: "holdfast tags set shop/order 'sku=$.items[0].sku' region=region",
      help: "define two tags for one handler",
    },
  ],
  async run({ args: [address = "", ...words], options, out, environment }) {
    const paths = readTags(words, "customer=customer.id");
    showTagInfos(
      await connectClient(options, environment).admin.tags.set(parseTagTarget(address), paths),
      out,
    );
  },
});
