/** The commands for the lists of objects and workflows. */

import {
  formatBytes,
  type ListInfo,
  type ListItem,
  stringifyExactJson,
  type ValuePreview,
} from "@holdfast/protocol";

import {
  mutationOptions,
  type Command,
  confirmOption,
  connectionOptions,
  defineCommand,
  stringOption,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { ItemColumn } from "../output/output.ts";
import { OBJECT_HELP, parseObjectAddress } from "../shared/object-address.ts";
import { readNonNegative } from "../shared/option-parsers.ts";
import { pagingOptions, showRows, pagedItems } from "../shared/paged-output.ts";
import { expectedVersion, reportStateChange, stateVersionOption } from "../shared/state-change.ts";

const LIST_COLUMNS: ReadonlyArray<ItemColumn<ListInfo>> = [
  ["KEY", ({ service, key }) => `${service}/${key}`, "shrinks"],
  ["SCOPE", ({ scope }) => scope],
  ["NAME", ({ name }) => name],
  ["ITEMS", ({ length }) => length, "right"],
  ["SIZE", ({ bytes }) => formatBytes(bytes), "right"],
];

export const list: Command = defineCommand({
  args: [{ name: "service", help: "an object or workflow; omit it to list all lists", optional: true }],
  options: {
    prefix: stringOption("TEXT", "only keys with this prefix"),
    scope: stringOption("SCOPE", "only keys in this scope; default all scopes"),
    ...pagingOptions,
    ...connectionOptions,
  },
  examples: [{ line: "holdfast lists list chat --prefix ada", help: "find the lists of a key" }],
  async run({ args: [service], options, out, admin }) {
    const { lists } = admin;
    const found = lists.each({ service, prefix: options.prefix, scope: options.scope });
    await showRows(out, found, options, { columns: LIST_COLUMNS, empty: "No lists found." });
  },
});

const ITEM_COLUMNS: ReadonlyArray<ItemColumn<ListItem>> = [
  ["INDEX", ({ index }) => String(index), "right"],
  ["BYTES", ({ value }) => value.bytes, "right"],
  ["VALUE", ({ value }) => valueText(value), "shrinks"],
];

export const read: Command = defineCommand({
  args: [
    { name: "object", help: OBJECT_HELP },
    { name: "name", help: "name of the list" },
  ],
  options: {
    from: stringOption("N", "start at this index; default 0"),
    scope: stringOption("SCOPE", "scope of the key"),
    ...pagingOptions,
    ...connectionOptions,
  },
  examples: [{ line: "holdfast lists read chat/ada messages --all --json", help: "print every item" }],
  async run({ args: [object = "", name = ""], options, out, admin }) {
    const address = { ...parseObjectAddress(object), name, scope: options.scope };
    const cursor = String(readNonNegative(options.from, "--from") ?? 0);
    const items = pagedItems((page) => admin.lists.items(address, { cursor, ...page }));
    await showRows(out, items, options, { columns: ITEM_COLUMNS, empty: "No items found." });
  },
});

function valueText({ json, text, base64, hidden, truncated }: ValuePreview): string {
  if (hidden === true) return "(hidden)";
  if (json !== undefined) return stringifyExactJson(json);
  return `${text ?? base64 ?? ""}${truncated === true ? "…" : ""}`;
}

const remove: Command = defineCommand({
  description:
    "Deletes one list of a key. Journals that have read the list keep its items until they are purged.",
  args: [
    { name: "object", help: OBJECT_HELP },
    { name: "name", help: "name of the list" },
  ],
  options: {
    scope: stringOption("SCOPE", "scope of the key"),
    ...stateVersionOption,
    ...confirmOption,
    ...mutationOptions,
  },
  examples: [{ line: "holdfast lists delete chat/ada messages -y", help: "delete a list" }],
  async run({ args: [object = "", name = ""], options, out, admin }) {
    const address = parseObjectAddress(object);
    const version = expectedVersion(options["expect-version"]);
    const { lists } = admin;
    if (!options.yes && !(await out.confirm(`Delete the list "${name}" of ${object}?`)))
      return ExitCode.failed;
    return reportStateChange(
      address,
      await lists.delete({ ...address, name, scope: options.scope }, version),
      out,
    );
  },
});
export { remove as delete };
