/** Counts invocations in the search thread. */

import type { StatementSync } from "node:sqlite";

import type { IndexedConditions, MatchingCount, TagCounts, TagCountQuery } from "./checkpoint-store.ts";
import { containsTextSql, indexRanges } from "./invocation-search.ts";
import type { StoreRows } from "./store-rows.ts";
import type { InvocationGroupRow } from "./store-summary.ts";
import { TagValueCounter, tagSearchStrings } from "./tag-counts.ts";

/** Counts the matches using an index, without reading rows. A million entries take about 100 ms. */
export function countMatching(
  prepare: (sql: string) => StatementSync,
  groups: readonly InvocationGroupRow[],
  conditions: IndexedConditions,
): MatchingCount[] {
  const isByDuration = conditions.longerThan !== undefined || conditions.shorterThan !== undefined;
  const order = isByDuration ? "shortest" : "oldest";
  return groups.flatMap((stored) => {
    const { id: _id, ...group } = stored;
    const [range] = indexRanges({ ...conditions, order, limit: 1 }, [stored]);
    if (range === undefined) return [];
    const where = range.conditions.map(({ sql }) => sql).join(" AND ");
    // If the group is the only condition, skip counting. The group's size is already known, and its first index entry is the
    // oldest.
    const isWhole = range.conditions.length === 1;
    const sql = `
      SELECT ${isWhole ? "0" : "count(*)"} AS count, min(created_at) AS oldest
      FROM invocations INDEXED BY ${range.index} WHERE ${where}`;
    const found = prepare(sql).get(...range.conditions.flatMap(({ parameters }) => parameters));
    const count = isWhole ? group.count : Number(found?.["count"]);
    return count === 0 ? [] : [{ ...group, count, oldest: Number(found?.["oldest"]) }];
  });
}

/** Counts invocations by tag value. Decodes only the rows that contain the tags' strings. */
export function countByTag(
  prepare: (sql: string) => StatementSync,
  rows: StoreRows,
  groups: readonly InvocationGroupRow[],
  query: TagCountQuery,
): TagCounts {
  const tally = new TagValueCounter();
  const requested = tagSearchStrings(query.tags).map(containsTextSql);
  const named = containsTextSql(`${JSON.stringify(query.name)}:"`);
  for (const range of indexRanges({ ...query, order: "oldest", limit: 1 }, groups)) {
    const conditions = [...range.conditions, ...requested];
    const sql = `
      SELECT number, created_at, ${named.sql} AS is_named FROM invocations INDEXED BY ${range.index}
      WHERE ${conditions.map((each) => each.sql).join(" AND ")}`;
    const parameters = [named, ...conditions].flatMap((each) => each.parameters);
    for (const { number, created_at, is_named } of prepare(sql).iterate(...parameters)) {
      const stored =
        is_named === 0 && requested.length === 0 ? undefined : rows.invocationByNumber(Number(number));
      if (stored === undefined) tally.add(undefined, Number(created_at));
      else tally.addRow(query, stored);
    }
  }
  return tally.counts(query.valuesMax);
}
