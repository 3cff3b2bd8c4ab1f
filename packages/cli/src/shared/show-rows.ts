/** Prints the rows of a listing that the server returns page by page. */
import type { OptionSpecs } from "../command.ts";
import type { ItemColumn, Output } from "../output/output.ts";
import { readCount } from "./read-option.ts";

const LIMIT_DEFAULT = 100;

export const limitOptions = {
  limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
  all: { type: "boolean", short: "a", help: "show all" },
} as const satisfies OptionSpecs;

export async function showRows<Row>(
  out: Output,
  rows: AsyncIterable<Row>,
  options: { readonly limit?: string | undefined; readonly all?: boolean | undefined },
  { columns, empty }: { readonly columns: ReadonlyArray<ItemColumn<Row>>; readonly empty: string },
): Promise<void> {
  const limit = options.all ? Number.POSITIVE_INFINITY : readCount(options.limit, "--limit", LIMIT_DEFAULT);
  const table: Row[] = [];
  let count = 0;
  for await (const row of rows) {
    if (++count > limit) break;
    if (out.isJson) out.jsonLine(row);
    else table.push(row);
  }
  if (out.isJson) return;
  out.list(table, columns, empty);
  if (count > limit) out.note("More are available. Use --limit N or --all to show them.");
}
