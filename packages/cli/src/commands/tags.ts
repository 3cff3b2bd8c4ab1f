/** The commands for tag definitions. */

import { mutationOptions, type Command, connectionOptions, defineCommand } from "../command.ts";
import { parseTagTarget, readTags, showTagInfos, TAG_TARGET_HELP } from "../shared/tags.ts";

export const list: Command = defineCommand({
  args: [{ name: "service", help: "filter by service", optional: true }],
  options: connectionOptions,
  examples: [{ line: "holdfast tags list", help: "list the tags that you can search by" }],
  async run({ args, out, admin }) {
    showTagInfos(await admin.tags.list(args[0]), out);
  },
});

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
  options: mutationOptions,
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
  async run({ args: [address = "", ...words], out, admin }) {
    const paths = readTags(words, "customer=customer.id");
    showTagInfos(await admin.tags.set(parseTagTarget(address), paths), out);
  },
});

const remove: Command = defineCommand({
  description: "Existing invocations keep the tag.",
  args: [
    { name: "address", help: `${TAG_TARGET_HELP}, as passed to tags set` },
    { name: "name", help: "name of the tag" },
  ],
  options: mutationOptions,
  examples: [
    {
      line: "holdfast tags delete billing customer",
      help: "stop tagging new billing invocations with customer",
    },
  ],
  async run({ args: [address = "", name = ""], out, admin }) {
    const target = parseTagTarget(address);
    await admin.tags.delete(target, name);
    out.result({ ...target, name, removed: true }, () => out.print(`${name} removed from ${address}`));
  },
});
export { remove as delete };
