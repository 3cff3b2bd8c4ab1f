/** Ranks how well a name matches a search string. */

import type { SearchResult } from "@holdfast/protocol";

/** A lower rank is a better match. */
export const RANKS = { exact: 0, prefix: 1, substring: 2, unconfirmed: 3 } as const;

/** The maximum number of results of each kind. */
export const RESULTS_MAX = 5;

export type Match = { readonly rank: number; readonly result: SearchResult };

/** Returns the rank of a string that is known to start with `text`. */
export function prefixRank(value: string, text: string): number {
  return value === text ? RANKS.exact : RANKS.prefix;
}

/** Matches `result` if one of its names contains `text`, ignoring case. */
export function matchNames(result: SearchResult, names: readonly string[], text: string): readonly Match[] {
  const wanted = text.toLowerCase();
  const ranks = names
    .map((name) => name.toLowerCase())
    .filter((name) => name.includes(wanted))
    .map((name) => (name.startsWith(wanted) ? prefixRank(name, wanted) : RANKS.substring));
  return ranks.length === 0 ? [] : [{ rank: Math.min(...ranks), result }];
}

/** Returns the best distinct matches. Matches with the same rank keep their order. */
export function best(matches: readonly Match[]): readonly Match[] {
  const distinct = new Map<string, Match>();
  for (const match of matches.toSorted((a, b) => a.rank - b.rank)) {
    if (distinct.size === RESULTS_MAX) break;
    const identity = JSON.stringify(match.result);
    if (!distinct.has(identity)) distinct.set(identity, match);
  }
  return [...distinct.values()];
}
