import { changeOptions, type Command, confirmOption, defineCommand, stringOption } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";
import { expectedVersion, reportStateChange, versionOption } from "../../shared/state-change.ts";

export const remove: Command = defineCommand({
  description:
    "Deletes one list of a key. Journals that have read the list keep its items until they are purged.",
  args: [
    { name: "object", help: OBJECT_HELP },
    { name: "name", help: "name of the list" },
  ],
  options: {
    scope: stringOption("SCOPE", "scope of the key"),
    ...versionOption,
    ...confirmOption,
    ...changeOptions,
  },
  examples: [{ line: "holdfast lists delete chat/ada messages -y", help: "delete a list" }],
  async run({ args: [object = "", name = ""], options, out, environment }) {
    const address = parseObjectAddress(object);
    const version = expectedVersion(options["expect-version"]);
    const { lists } = connectClient(options, environment).admin;
    if (!options.yes && !(await out.confirm(`Delete the list "${name}" of ${object}?`)))
      return ExitCode.failed;
    return reportStateChange(
      address,
      await lists.delete({ ...address, name, scope: options.scope }, version),
      out,
    );
  },
});
