/** Reads one page of a filtered table scan. Each request reads a bounded number of rows, however few of them match. */

import { invalidRequest } from "../../base/index.ts";
import type { EngineAccess } from "../../runtime/index.ts";
import type { PartitionPage } from "../operations/pagination/merge-pages.ts";
import { parsePageSize } from "./request-context.ts";

const SCANNED_ROWS_MAX = 10_000;

export type KeyScanRange = { readonly from: string; readonly to: string; readonly limit: number };

export function keyToCursor(key: string): string {
  return Buffer.from(key).toString("base64url");
}

/** Returns the part of a key range that follows the cursor. */
export function keyRangeAfterCursor(
  [from, to]: readonly [string, string],
  { limit, cursor }: { readonly limit?: string | undefined; readonly cursor?: string | undefined },
): KeyScanRange {
  if (cursor === undefined) return { from, to, limit: parsePageSize(limit) };
  const last = Buffer.from(cursor, "base64url").toString();
  if (last < from || last >= to)
    throw invalidRequest('"cursor" must be the nextCursor of the previous page', { field: "cursor" });
  return { from: `${last}\u0000`, to, limit: parsePageSize(limit) };
}

/** Collects the items of up to `limit` rows. A row without items does not count. */
export async function scanRows<Row, Item>(
  engine: EngineAccess,
  source: Iterable<readonly [string, Row]>,
  limit: number,
  itemsOf: (key: string, row: Row) => readonly Item[],
): Promise<PartitionPage<string, Item>> {
  const rows: Array<{ readonly place: string; readonly items: readonly Item[] }> = [];
  let scanned = 0;
  let end: string | undefined;
  for (const [place, row] of source) {
    const items = itemsOf(place, row);
    if ((items.length > 0 && rows.length === limit) || scanned === SCANNED_ROWS_MAX) return { rows, end };
    if (items.length > 0) rows.push({ place, items });
    scanned += 1;
    end = place;
    await engine.pause();
  }
  return { rows, end: undefined };
}
