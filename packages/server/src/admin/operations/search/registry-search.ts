/** Searches services, handlers, schedules, deployments and tags, and adds the matches of all partitions. */

import { type Tables, IN_PROCESS_SCHEME, releaseHistory, deployedRelease } from "@holdfast/engine";
import {
  isTagValue,
  splitTag,
  type TagPathInfo,
  type SearchResult,
  type Identity,
  SEARCH_LENGTH_MAX,
  type SearchResults,
} from "@holdfast/protocol";
import type { TagAndKeyMatches } from "@holdfast/storage";

import { type EngineAccess, callAllPartitions } from "../../../runtime/index.ts";
import { allDeployments } from "../registry/deployment-lookup.ts";
import {
  bestSearchHits,
  SEARCH_RANKS,
  SEARCH_RESULTS_MAX,
  type SearchMatch,
  DEPLOYMENT_ID_PREFIX_REGEX,
  nameSearchMatches,
  prefixMatchRank,
} from "./match-ranking.ts";
import { parseCallIdPrefix, SEARCH_PARTITION_RPC } from "./partition-search.ts";

/** The number of schedules that are searched by substring. Any others are found only by prefix. */
const SCHEDULES_MAX = 1_000;

/** Matches a string without the whitespace and quotes around it. */
const UNQUOTED = /[^\s"'`“”‘’](?:.*[^\s"'`“”‘’])?/su;

/** The console searches on every keystroke, so no part of this reads a number of rows that grows with the store. */
export async function searchAll(
  engine: EngineAccess,
  operator: Identity,
  input: string,
): Promise<SearchResults> {
  const text = UNQUOTED.exec(input)?.[0].slice(0, SEARCH_LENGTH_MAX).toWellFormed();
  if (text === undefined) return { items: [] };
  const all = await callAllPartitions(engine, SEARCH_PARTITION_RPC, { text, operator });
  const kinds = [
    all.flatMap(({ invocations }) => invocations),
    await matchServices(engine, text),
    all.flatMap(({ keys }) => keys),
    matchTags(
      engine.tables,
      text,
      all.flatMap(({ labels }) => labels),
    ),
    await matchSchedules(engine, text),
    await matchDeployments(engine, text),
  ];
  const matches = kinds.flatMap(bestSearchHits).toSorted((a, b) => a.rank - b.rank);
  return { items: matches.map(({ result }) => result) };
}

async function matchServices(engine: EngineAccess, text: string): Promise<readonly SearchMatch[]> {
  const [services, handlers]: readonly [SearchMatch[], SearchMatch[]] = [[], []];
  for (const [service, row] of engine.tables.services) {
    await engine.pause();
    services.push(...nameSearchMatches({ kind: "service", service }, [service], text));
    // Without a slash, the name of a service does not match all of its handlers.
    const path = text.includes("/") ? `${service}/` : "";
    for (const handler of row.handlers.keys())
      handlers.push(...nameSearchMatches({ kind: "service", service, handler }, [path + handler], text));
  }
  return [...services, ...handlers];
}

async function matchSchedules(engine: EngineAccess, text: string): Promise<readonly SearchMatch[]> {
  const { schedules } = engine.tables;
  const matches: SearchMatch[] = [];
  const scan = async (prefix: string, limit: number): Promise<void> => {
    let seen = 0;
    await engine.pause();
    for (const { name } of schedules.all(prefix)) {
      matches.push(...nameSearchMatches({ kind: "schedule", name }, [name], text));
      if (++seen === limit) return;
      await engine.pause();
    }
  };
  await scan("", SCHEDULES_MAX);
  if (schedules.totals.schedules > SCHEDULES_MAX) await scan(text, SEARCH_RESULTS_MAX);
  return matches;
}

/** Returns the matching deployments, newest first. */
async function matchDeployments(engine: EngineAccess, text: string): Promise<readonly SearchMatch[]> {
  const { tables } = engine;
  const matches: SearchMatch[] = [];
  for (const { id, url, manifest } of allDeployments(tables)) {
    await engine.pause();
    const stored = manifest.services.map(({ name }) => deployedRelease(releaseHistory(tables, name), id));
    const release = stored.map((each) => each?.label ?? each?.reported).find(Boolean) ?? manifest.release;
    const result: SearchResult = {
      kind: "deployment",
      id,
      ...(url.startsWith(IN_PROCESS_SCHEME) ? {} : { url }),
      ...(release === undefined ? {} : { release }),
    };
    if (DEPLOYMENT_ID_PREFIX_REGEX.test(text) && id.startsWith(text))
      matches.push({ rank: prefixMatchRank(id, text), result });
    else if (release !== undefined) matches.push(...nameSearchMatches(result, [release], text));
  }
  return matches;
}

// Searches the tags of recent invocations, and suggests tags that only older invocations may have.

/** The maximum number of tag names that are suggested for a value. */
const NAMES_MAX = 3;

function matchTags(
  tables: Tables,
  text: string,
  labels: readonly TagAndKeyMatches[],
): readonly SearchMatch[] {
  const tags = labels.flatMap((each) => each.tags);
  const matches = tags.map(({ name, value }): SearchMatch => {
    const isExact = text === value || text === `${name}=${value}`;
    return { rank: isExact ? SEARCH_RANKS.exact : SEARCH_RANKS.prefix, result: { kind: "tag", name, value } };
  });
  if (matches.some(({ rank }) => rank === SEARCH_RANKS.exact)) return matches;
  const suggested = suggestTags(tables, text);
  // Keep room for the suggestions, because they are the only way to reach a tag that only older invocations have.
  return [...bestSearchHits(matches).slice(0, SEARCH_RESULTS_MAX - suggested.length), ...suggested];
}

function suggestTags(tables: Tables, text: string): readonly SearchMatch[] {
  const [input, value = text] = splitTag(text) ?? [];
  const isId = parseCallIdPrefix(text) !== undefined || DEPLOYMENT_ID_PREFIX_REGEX.test(text);
  if (isId || !isTagValue(value) || !usesTags(tables)) return [];
  return (input === undefined ? commonNames(tables) : [input]).map((name) => ({
    rank: SEARCH_RANKS.unconfirmed,
    result: { kind: "tag", name, value, isUnconfirmed: true },
  }));
}

/** Returns the tag names with the most definitions. */
function commonNames(tables: Tables): readonly string[] {
  const byName = Map.groupBy(listTagInfos(tables), ({ name }) => name);
  const sorted = [...byName].sort(([, a], [, b]) => b.length - a.length);
  return sorted.slice(0, NAMES_MAX).map(([name]) => name);
}

/** A server can use tags without knowing their names, because a handler's tag function can compute them. */
function usesTags({ services }: Tables): boolean {
  return [...services.values()].some(({ tagSources }) => tagSources.size > 0);
}

export function listTagInfos(tables: Tables, only?: string): readonly TagPathInfo[] {
  const infos = tables.tagPaths.map((each): TagPathInfo => ({ ...each, setBy: "operator" }));
  for (const [service, { handlers, tagSources }] of tables.services) {
    for (const [handler, { ofOperators }] of tagSources) {
      for (const [name, path] of Object.entries(handlers.get(handler)?.tags ?? {})) {
        if (ofOperators.has(name)) continue;
        infos.push({ service, handler, name, ...(path === null ? {} : { path }), setBy: "handler" });
      }
    }
  }
  const sortKeyOf = ({ service, handler = "", name }: TagPathInfo): string => `${service} ${handler} ${name}`;
  return infos
    .filter(({ service }) => service === (only ?? service))
    .toSorted((a, b) => (sortKeyOf(a) < sortKeyOf(b) ? -1 : 1));
}
