/** Prints the rows of a listing that the server returns page by page. */
import type { Page } from "@holdfast/client";

import type { CliOptionSpecs } from "../command.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import { readCount } from "./option-parsers.ts";

const LIMIT_DEFAULT = 100;
export const PAGE_MAX = 1_000;

export const pagingOptions = {
  limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
  all: { type: "boolean", short: "a", help: "show all" },
} as const satisfies CliOptionSpecs;

export async function printPagedRows<Row>(
  out: CliOutput,
  rows: AsyncIterable<Row>,
  options: { readonly limit?: string | undefined; readonly all?: boolean | undefined },
  { columns, empty }: { readonly columns: ReadonlyArray<CliListColumn<Row>>; readonly empty: string },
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

/** Yields the items of a listing, and fetches each page only when it is needed. */
export async function* pagedItems<Item>(
  fetchPage: (page: { readonly cursor?: string }) => Promise<Page<Item>>,
): AsyncGenerator<Item> {
  for (let page = await fetchPage({}); ; page = await fetchPage({ cursor: page.nextCursor })) {
    yield* page.items;
    if (page.nextCursor === undefined) return;
  }
}

/** Fetches pages until the listing ends or has `limit` items. */
export async function fetchPages<Item>(
  limit: number,
  fetchPage: (page: { readonly limit: number; readonly cursor?: string }) => Promise<Page<Item>>,
): Promise<{ readonly items: readonly Item[]; readonly hasMore: boolean }> {
  const items: Item[] = [];
  let cursor: string | undefined;
  do {
    const size = Math.min(limit - items.length, PAGE_MAX);
    const page = await fetchPage({ limit: size, ...(cursor !== undefined && { cursor }) });
    items.push(...page.items);
    cursor = page.nextCursor;
  } while (cursor !== undefined && items.length < limit);
  return { items, hasMore: cursor !== undefined };
}
