import { stringifyExactJson, type ListItem, type ValuePreview } from "@holdfast/protocol";

import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";
import { readIndex } from "../../shared/read-option.ts";
import { limitOptions, showRows } from "../../shared/show-rows.ts";

const COLUMNS: ReadonlyArray<ItemColumn<ListItem>> = [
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
    ...limitOptions,
    ...connectionOptions,
  },
  examples: [{ line: "holdfast lists read chat/ada messages --all --json", help: "print every item" }],
  async run({ args: [object = "", name = ""], options, out, environment }) {
    const list = { ...parseObjectAddress(object), name, scope: options.scope };
    const { lists } = connectClient(options, environment).admin;
    async function* items(): AsyncGenerator<ListItem> {
      let cursor: string | undefined = String(readIndex(options.from, "--from") ?? 0);
      while (cursor !== undefined) {
        const page = await lists.items(list, { cursor });
        yield* page.items;
        cursor = page.nextCursor;
      }
    }
    await showRows(out, items(), options, { columns: COLUMNS, empty: "No items found." });
  },
});

function valueText({ json, text, base64, hidden, truncated }: ValuePreview): string {
  if (hidden === true) return "(hidden)";
  if (json !== undefined) return stringifyExactJson(json);
  return `${text ?? base64 ?? ""}${truncated === true ? "…" : ""}`;
}
