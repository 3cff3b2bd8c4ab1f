import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { readTags, showTagInfos, tagTarget, TARGET_HELP } from "../../shared/tags.ts";

export const set: Command = defineCommand({
  description:
    "For handlers of any SDK. It holds for invocations that are created from now on, also after a deploy, and takes the place of a " +
    "handler's own tag with this name. Everybody who may list invocations sees their tags, also viewers, who see no inputs.",
  args: [
    { name: "address", help: TARGET_HELP },
    { name: "tag", help: "NAME=PATH, with a JSON path into the input; the $. may be left out", many: true },
  ],
  options: changeOptions,
  examples: [
    { line: "holdfast tags set billing customer=customer.id", help: "for all handlers of a service" },
    { line: "holdfast tags set shop/order 'sku=$.items[0].sku' region=region", help: "two, for one handler" },
  ],
  async run({ args: [address = "", ...words], options, out, environment }) {
    const paths = readTags(words, "customer=customer.id");
    showTagInfos(await connectTo(options, environment).admin.tags.set(tagTarget(address), paths), out);
  },
});
