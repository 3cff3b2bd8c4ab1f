/**
 * Merges the pages of several partitions. All partitions sort by the same total order, so one position in that order is a
 * cursor for all of them.
 */

import type { Page } from "@holdfast/protocol";

import { PAGE_BYTES_MAX } from "../../../base/index.ts";

/** The sorted rows of one partition. If `end` is set, the partition may have more rows after that position. */
export type PartitionPage<Position, Item> = {
  readonly rows: ReadonlyArray<{ readonly place: Position; readonly items: readonly Item[] }>;
  readonly end: Position | undefined;
};

export function mergePartitionPages<Position, Item>(
  runs: ReadonlyArray<PartitionPage<Position, Item>>,
  limit: number,
  compare: (a: Position, b: Position) => number,
  cursorOf: (position: Position) => string,
): Page<Item> {
  const pageOf = (run: PartitionPage<Position, Item>): Page<Item> => {
    const items = run.rows.flatMap((row) => row.items);
    return run.end === undefined ? { items } : { items, nextCursor: cursorOf(run.end) };
  };
  const [only, other] = runs;
  // A single run is already a page.
  if (only !== undefined && other === undefined) return pageOf(only);
  // The merged list is complete only up to the earliest end.
  const [end] = runs.flatMap((run) => (run.end === undefined ? [] : [run.end])).toSorted(compare);
  const complete = runs
    .flatMap(({ rows }) => rows)
    .filter(({ place }) => end === undefined || compare(place, end) <= 0)
    .toSorted((a, b) => compare(a.place, b.place));
  let bytes = 0;
  const pageRows = complete.slice(0, limit).filter(({ items }) => {
    const fits = bytes < PAGE_BYTES_MAX;
    if (fits) bytes += JSON.stringify(items).length;
    return fits;
  });
  return pageOf({ rows: pageRows, end: pageRows.length < complete.length ? pageRows.at(-1)?.place : end });
}

/** Merges pages whose cursor is the position of their last item. */
export function mergePages<Item>(
  pages: ReadonlyArray<Page<Item>>,
  limit: number,
  sortKeyOf: (item: Item) => string,
): Page<Item> {
  const runs = pages.map(({ items, nextCursor: end }) => ({
    rows: items.map((item) => ({ place: sortKeyOf(item), items: [item] })),
    end,
  }));
  return mergePartitionPages(runs, limit, compareStrings, String);
}

export function compareStrings(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

export function sumBy<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueOf(item), 0);
}

/** Sorts after the rest of every key. */
export const MAX_KEY_SUFFIX = "\uffff\uffff";
