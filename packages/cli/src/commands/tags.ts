/** The commands for tag definitions. */

import { mutationFlags, type CliCommand, connectFlags, defineCommand } from "../command.ts";
import {
  parseServiceHandlerArg,
  parseTagArguments,
  printTagDefinitions,
  TAG_TARGET_HELP,
} from "../shared/tags.ts";

export const list: CliCommand = defineCommand({
  args: [{ name: "service", help: "filter by service", optional: true }],
  options: connectFlags,
  examples: [{ line: "holdfast tags list", help: "list the tags that you can search by" }],
  async run({ args, out, admin }) {
    printTagDefinitions(await admin.tags.list(args[0]), out);
  },
});

export const set: CliCommand = defineCommand({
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
  options: mutationFlags,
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
    const paths = parseTagArguments(words, "customer=customer.id");
    printTagDefinitions(await admin.tags.set(parseServiceHandlerArg(address), paths), out);
  },
});

const remove: CliCommand = defineCommand({
  description: "Existing invocations keep the tag.",
  args: [
    { name: "address", help: `${TAG_TARGET_HELP}, as passed to tags set` },
    { name: "name", help: "name of the tag" },
  ],
  options: mutationFlags,
  examples: [
    {
      line: "holdfast tags delete billing customer",
      help: "stop tagging new billing invocations with customer",
    },
  ],
  async run({ args: [address = "", name = ""], out, admin }) {
    const target = parseServiceHandlerArg(address);
    await admin.tags.delete(target, name);
    out.result({ ...target, name, removed: true }, () => out.print(`${name} removed from ${address}`));
  },
});
export { remove as delete };
