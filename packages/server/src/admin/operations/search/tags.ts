/** Searches the tags of recent invocations, and suggests tags that only older invocations may have. */

import type { Tables } from "@holdfast/engine";
import { isTagValue, splitTag, type TagInfo } from "@holdfast/protocol";
import type { TagAndKeyMatches } from "@holdfast/storage";

import { idPrefixOf } from "./invocations.ts";
import { bestMatches, MATCH_RANKS, SEARCH_RESULTS_MAX, type SearchMatch } from "./match-ranking.ts";
import { DEPLOYMENT_ID_START } from "./registry-search.ts";

/** The maximum number of tag names that are suggested for a value. */
const NAMES_MAX = 3;

export function matchTags(
  tables: Tables,
  text: string,
  labels: readonly TagAndKeyMatches[],
): readonly SearchMatch[] {
  const tags = labels.flatMap((each) => each.tags);
  const matches = tags.map(({ name, value }): SearchMatch => {
    const isExact = text === value || text === `${name}=${value}`;
    return { rank: isExact ? MATCH_RANKS.exact : MATCH_RANKS.prefix, result: { kind: "tag", name, value } };
  });
  if (matches.some(({ rank }) => rank === MATCH_RANKS.exact)) return matches;
  const suggested = suggestTags(tables, text);
  // Keep room for the suggestions, because they are the only way to reach a tag that only older invocations have.
  return [...bestMatches(matches).slice(0, SEARCH_RESULTS_MAX - suggested.length), ...suggested];
}

function suggestTags(tables: Tables, text: string): readonly SearchMatch[] {
  const [input, value = text] = splitTag(text) ?? [];
  const isId = idPrefixOf(text) !== undefined || DEPLOYMENT_ID_START.test(text);
  if (isId || !isTagValue(value) || !usesTags(tables)) return [];
  return (input === undefined ? commonNames(tables) : [input]).map((name) => ({
    rank: MATCH_RANKS.unconfirmed,
    result: { kind: "tag", name, value, isUnconfirmed: true },
  }));
}

/** Returns the tag names with the most definitions. */
function commonNames(tables: Tables): readonly string[] {
  const byName = Map.groupBy(tagInfos(tables), ({ name }) => name);
  const sorted = [...byName].sort(([, a], [, b]) => b.length - a.length);
  return sorted.slice(0, NAMES_MAX).map(([name]) => name);
}

/** A server can use tags without knowing their names, because a handler's tag function can compute them. */
function usesTags({ services }: Tables): boolean {
  return [...services.values()].some(({ tagSources }) => tagSources.size > 0);
}

export function tagInfos(tables: Tables, only?: string): readonly TagInfo[] {
  const infos = tables.tagPaths.map((each): TagInfo => ({ ...each, setBy: "operator" }));
  for (const [service, { handlers, tagSources }] of tables.services) {
    for (const [handler, { ofOperators }] of tagSources) {
      for (const [name, path] of Object.entries(handlers.get(handler)?.tags ?? {})) {
        if (ofOperators.has(name)) continue;
        infos.push({ service, handler, name, ...(path === null ? {} : { path }), setBy: "handler" });
      }
    }
  }
  const placeOf = ({ service, handler = "", name }: TagInfo): string => `${service} ${handler} ${name}`;
  return infos
    .filter(({ service }) => service === (only ?? service))
    .toSorted((a, b) => (placeOf(a) < placeOf(b) ? -1 : 1));
}
