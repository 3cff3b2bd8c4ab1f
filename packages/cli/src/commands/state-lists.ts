/** The commands for the lists of objects and workflows. */

import {
  formatBytes,
  type ListInfo,
  type ListItem,
  stringifyExactJson,
  type ValuePreview,
} from "@holdfast/protocol";

import {
  mutationFlags,
  type CliCommand,
  yesFlag,
  connectFlags,
  defineCommand,
  stringFlag,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliListColumn } from "../output/output.ts";
import { OBJECT_ADDRESS_HELP, parseObjectAddress } from "../shared/object-address.ts";
import { parseNonNegative } from "../shared/option-parsers.ts";
import { pagingOptions, printPagedRows, pagedItems } from "../shared/paged-output.ts";
import { parseExpectVersion, printStateEditResult, stateVersionOption } from "../shared/state-change.ts";

const LIST_COLUMNS: ReadonlyArray<CliListColumn<ListInfo>> = [
  ["KEY", ({ service, key }) => `${service}/${key}`, "shrinks"],
  ["SCOPE", ({ scope }) => scope],
  ["NAME", ({ name }) => name],
  ["ITEMS", ({ length }) => length, "right"],
  ["SIZE", ({ bytes }) => formatBytes(bytes), "right"],
];

export const list: CliCommand = defineCommand({
  args: [{ name: "service", help: "an object or workflow; omit it to list all lists", optional: true }],
  options: {
    prefix: stringFlag("TEXT", "only keys with this prefix"),
    scope: stringFlag("SCOPE", "only keys in this scope; default all scopes"),
    ...pagingOptions,
    ...connectFlags,
  },
  examples: [{ line: "holdfast lists list chat --prefix ada", help: "find the lists of a key" }],
  async run({ args: [service], options, out, admin }) {
    const { lists } = admin;
    const found = lists.each({ service, prefix: options.prefix, scope: options.scope });
    await printPagedRows(out, found, options, { columns: LIST_COLUMNS, empty: "No lists found." });
  },
});

const ITEM_COLUMNS: ReadonlyArray<CliListColumn<ListItem>> = [
  ["INDEX", ({ index }) => String(index), "right"],
  ["BYTES", ({ value }) => value.bytes, "right"],
  ["VALUE", ({ value }) => valueText(value), "shrinks"],
];

export const read: CliCommand = defineCommand({
  args: [
    { name: "object", help: OBJECT_ADDRESS_HELP },
    { name: "name", help: "name of the list" },
  ],
  options: {
    from: stringFlag("N", "start at this index; default 0"),
    scope: stringFlag("SCOPE", "scope of the key"),
    ...pagingOptions,
    ...connectFlags,
  },
  examples: [{ line: "holdfast lists read chat/ada messages --all --json", help: "print every item" }],
  async run({ args: [object = "", name = ""], options, out, admin }) {
    const address = { ...parseObjectAddress(object), name, scope: options.scope };
    const cursor = String(parseNonNegative(options.from, "--from") ?? 0);
    const items = pagedItems((page) => admin.lists.items(address, { cursor, ...page }));
    await printPagedRows(out, items, options, { columns: ITEM_COLUMNS, empty: "No items found." });
  },
});

function valueText({ json, text, base64, hidden, truncated }: ValuePreview): string {
  if (hidden === true) return "(hidden)";
  if (json !== undefined) return stringifyExactJson(json);
  return `${text ?? base64 ?? ""}${truncated === true ? "…" : ""}`;
}

const remove: CliCommand = defineCommand({
  description:
    "Deletes one list of a key. Journals that have read the list keep its items until they are purged.",
  args: [
    { name: "object", help: OBJECT_ADDRESS_HELP },
    { name: "name", help: "name of the list" },
  ],
  options: {
    scope: stringFlag("SCOPE", "scope of the key"),
    ...stateVersionOption,
    ...yesFlag,
    ...mutationFlags,
  },
  examples: [{ line: "holdfast lists delete chat/ada messages -y", help: "delete a list" }],
  async run({ args: [object = "", name = ""], options, out, admin }) {
    const address = parseObjectAddress(object);
    const version = parseExpectVersion(options["expect-version"]);
    const { lists } = admin;
    if (!options.yes && !(await out.confirm(`Delete the list "${name}" of ${object}?`)))
      return ExitCode.failed;
    return printStateEditResult(
      address,
      await lists.delete({ ...address, name, scope: options.scope }, version),
      out,
    );
  },
});
export { remove as delete };
