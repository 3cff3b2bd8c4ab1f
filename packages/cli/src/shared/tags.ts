/** Reads and prints tags. */
import { splitTag, TAG_NAME_HELP, type TagPathInfo, type Tags } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import type { CliOutput } from "../output/output.ts";

export const TAG_TARGET_HELP = "service or service/handler";

/** Parses arguments of the form NAME=VALUE. `example` is shown in the error hint. */
export function parseTagArguments(argv: readonly string[], example: string): Tags {
  const tags = new Map<string, string>();
  for (const word of argv) {
    const [name, value] = splitTag(word) ?? [];
    if (name === undefined || value === undefined || value === "")
      throw usageError(`"${word}" is not a valid tag`, {
        hint: `Use the form ${example}. A tag name is ${TAG_NAME_HELP}.`,
      });
    if (tags.has(name)) throw usageError(`Tag "${name}" is specified twice, but can have only one value`);
    tags.set(name, value);
  }
  return Object.fromEntries(tags);
}

export function parseServiceHandlerArg(address: string): {
  readonly service: string;
  readonly handler?: string;
} {
  const [service = "", handler, more] = address.split("/");
  if (service === "" || handler === "" || more !== undefined)
    throw usageError(`"${address}" is not in the form ${TAG_TARGET_HELP}`);
  return handler === undefined ? { service } : { service, handler };
}

export function printTagDefinitions(infos: readonly TagPathInfo[], out: CliOutput): void {
  out.listResult(
    infos,
    [
      ["TARGET", ({ service, handler }) => (handler === undefined ? service : `${service}/${handler}`)],
      ["TAG", ({ name }) => name],
      ["SOURCE", ({ path }) => path ?? "computed in the first attempt", "shrinks"],
      ["SET BY", ({ setBy }) => setBy],
    ],
    "No tags found. Set the tags option on a handler, or see holdfast help tags set.",
  );
}
