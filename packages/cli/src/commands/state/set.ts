import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { parseJson } from "../../shared/json-input.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";
import { expectedVersion, reportStateChange, versionOption } from "../../shared/state-change.ts";

export const set: Command = defineCommand({
  description:
    "Handlers see the change in their next attempt. The change is rejected while a running invocation is using the state.",
  args: [
    { name: "object", help: OBJECT_HELP },
    { name: "name=json", help: "entries to set; strings must include their JSON quotes", many: true },
  ],
  options: { ...versionOption, ...changeOptions },
  examples: [
    { line: "holdfast state set counter/visits count=0", help: "set a number" },
    { line: `holdfast state set profile/ada 'name="Ada"' tags='["vip"]'`, help: "set a string and an array" },
    {
      line: "holdfast state set counter/visits count=0 --expect-version 7",
      help: "set an entry only if the state is still at version 7",
    },
  ],
  async run({ args, options, out, environment }) {
    const [object = "", ...pairs] = args;
    const address = parseObjectAddress(object);
    const { state } = connectClient(options, environment).admin;
    const response = await state.patch(address.service, address.key, {
      entries: parseEntries(pairs),
      ...expectedVersion(options["expect-version"]),
    });
    return reportStateChange(address, response, out);
  },
});

function parseEntries(pairs: readonly string[]): Readonly<Record<string, unknown>> {
  return Object.fromEntries(
    pairs.map((pair) => {
      const at = pair.indexOf("=");
      if (at < 1) {
        throw usageError(`"${pair}" is not in the form name=json`, {
          hint: "For example: count=0 or 'name=\"Ada\"'",
        });
      }
      const name = pair.slice(0, at);
      return [name, parseJson(pair.slice(at + 1), `value of ${name}`)];
    }),
  );
}
