import { countNoun } from "@holdfast/protocol";

import { confirmOption, changeOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";
import { expectedVersion, reportStateChange, versionOption } from "../../shared/state-change.ts";

export const clear: Command = defineCommand({
  args: [
    { name: "object", help: OBJECT_HELP },
    {
      name: "name",
      help: "entries or lists to remove; omit them to remove all of them after confirmation",
      optional: true,
      many: true,
    },
  ],
  options: { ...versionOption, ...confirmOption, ...changeOptions },
  examples: [
    { line: "holdfast state clear counter/visits draft", help: "remove one entry" },
    { line: "holdfast state clear counter/visits -y", help: "remove all entries and lists" },
  ],
  async run({ args, options, out, environment }) {
    const [object = "", ...names] = args;
    const address = parseObjectAddress(object);
    const { service, key } = address;
    const { state } = connectClient(options, environment).admin;
    const version = expectedVersion(options["expect-version"]);
    if (names.length > 0)
      return reportStateChange(address, await state.patch(service, key, { remove: names, ...version }), out);
    if (!options.yes) {
      const { entries, lists } = await state.get(service, key);
      const count = Object.keys(entries).length;
      const andLists = lists === undefined ? "" : ` and ${countNoun(lists.length, "list")}`;
      if (!(await out.confirm(`Remove all ${count} entries${andLists} of ${object}?`)))
        return ExitCode.failed;
    }
    return reportStateChange(address, await state.clear(service, key, version), out);
  },
});
