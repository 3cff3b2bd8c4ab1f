/**
 * Merges the pages of several partitions. All partitions sort by the same total order, so one position in that order is a
 * cursor for all of them.
 */

import type { Page } from "@holdfast/protocol";

import { PAGE_BYTES_MAX } from "../../base/shown-length.ts";

/** The sorted rows of one partition. If `end` is set, the partition may have more rows after that position. */
export type Run<Place, Item> = {
  readonly rows: ReadonlyArray<{ readonly place: Place; readonly items: readonly Item[] }>;
  readonly end: Place | undefined;
};

export function mergeRuns<Place, Item>(
  runs: ReadonlyArray<Run<Place, Item>>,
  limit: number,
  compare: (a: Place, b: Place) => number,
  cursorOf: (place: Place) => string,
): Page<Item> {
  const pageOf = (run: Run<Place, Item>): Page<Item> => {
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
  const shown = complete.slice(0, limit).filter(({ items }) => {
    const fits = bytes < PAGE_BYTES_MAX;
    if (fits) bytes += JSON.stringify(items).length;
    return fits;
  });
  return pageOf({ rows: shown, end: shown.length < complete.length ? shown.at(-1)?.place : end });
}

/** Merges runs whose positions are strings, which also serve as cursors. */
export function mergeByText<Item>(runs: ReadonlyArray<Run<string, Item>>, limit: number): Page<Item> {
  return mergeRuns(runs, limit, compareTexts, String);
}

/** Merges pages whose cursor is the position of their last item. */
export function mergePages<Item>(
  pages: ReadonlyArray<Page<Item>>,
  limit: number,
  placeOf: (item: Item) => string,
): Page<Item> {
  const runs = pages.map(({ items, nextCursor: end }) => ({
    rows: items.map((item) => ({ place: placeOf(item), items: [item] })),
    end,
  }));
  return mergeByText(runs, limit);
}

export function compareTexts(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

export function sumOf<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueOf(item), 0);
}
