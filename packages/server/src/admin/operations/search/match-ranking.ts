/** Ranks how well a name matches a search string. */

import type { SearchResult } from "@holdfast/protocol";

/** A lower rank is a better match. */
export const SEARCH_RANKS = { exact: 0, prefix: 1, substring: 2, unconfirmed: 3 } as const;

/** The maximum number of results of each kind. */
export const SEARCH_RESULTS_MAX = 5;

export type SearchMatch = { readonly rank: number; readonly result: SearchResult };

/** Returns the rank of a string that is known to start with `text`. */
export function prefixMatchRank(value: string, text: string): number {
  return value === text ? SEARCH_RANKS.exact : SEARCH_RANKS.prefix;
}

/** Matches `result` if one of its names contains `text`, ignoring case. */
export function nameSearchMatches(
  result: SearchResult,
  names: readonly string[],
  text: string,
): readonly SearchMatch[] {
  const needle = text.toLowerCase();
  const ranks = names
    .map((name) => name.toLowerCase())
    .filter((name) => name.includes(needle))
    .map((name) => (name.startsWith(needle) ? prefixMatchRank(name, needle) : SEARCH_RANKS.substring));
  return ranks.length === 0 ? [] : [{ rank: Math.min(...ranks), result }];
}

/** Returns the best distinct matches. Matches with the same rank keep their order. */
export function bestSearchHits(matches: readonly SearchMatch[]): readonly SearchMatch[] {
  const distinct = new Map<string, SearchMatch>();
  for (const match of matches.toSorted((a, b) => a.rank - b.rank)) {
    if (distinct.size === SEARCH_RESULTS_MAX) break;
    const identity = JSON.stringify(match.result);
    if (!distinct.has(identity)) distinct.set(identity, match);
  }
  return [...distinct.values()];
}

/** All ids share their first characters, so a prefix must be longer. */
export const DEPLOYMENT_ID_PREFIX_REGEX: RegExp = /^dp_1./;
