import { isJsonObject } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { JSON_HELP, readJson } from "../../shared/json-input.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";
import { expectedVersion, reportStateChange, versionOption } from "../../shared/state-change.ts";

export const patch: Command = defineCommand({
  description:
    "Sets the entries in the JSON object and removes those named by --remove. Other entries are unchanged.",
  args: [
    { name: "object", help: OBJECT_HELP },
    { name: "entries", help: `a JSON object: ${JSON_HELP}`, optional: true },
  ],
  options: {
    remove: { type: "string", value: "NAME", multiple: true, help: "remove this entry" },
    replace: { type: "boolean", help: "remove all entries that the JSON object does not contain" },
    ...versionOption,
    ...changeOptions,
  },
  examples: [
    {
      line: `holdfast state patch counter/visits '{"count":0}' --remove draft`,
      help: "set one entry and remove another",
    },
    {
      line: "holdfast state patch counter/visits @backup.json --replace",
      help: "replace the state with the contents of a file",
    },
  ],
  async run({ args, options, out, environment }) {
    const address = parseObjectAddress(args[0] ?? "");
    const entries = await readEntries(args[1], environment);
    if (options.replace && options.remove.length > 0) {
      throw usageError("--remove cannot be used with --replace, which already removes all other entries");
    }
    const { state } = connectClient(options, environment).admin;
    const version = expectedVersion(options["expect-version"]);
    const response = options.replace
      ? await state.replace(address.service, address.key, { entries: entries ?? {}, ...version })
      : await state.patch(address.service, address.key, {
          ...(entries === undefined ? {} : { entries }),
          ...(options.remove.length === 0 ? {} : { remove: options.remove }),
          ...version,
        });
    return reportStateChange(address, response, out);
  },
});

async function readEntries(
  provided: string | undefined,
  environment: Parameters<typeof readJson>[2],
): Promise<Readonly<Record<string, unknown>> | undefined> {
  const entries = await readJson(provided, "entries", environment);
  if (entries === undefined) return undefined;
  if (isJsonObject(entries)) return entries;
  throw usageError("The entries must be a JSON object", { hint: `Use the form {"name": value, …}.` });
}
