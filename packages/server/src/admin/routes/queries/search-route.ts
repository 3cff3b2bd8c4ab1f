/** `GET /search`. The console sends it on every keystroke, so no part of it reads a number of rows that grows with the store. */

import { SEARCH_LENGTH_MAX, type SearchResults } from "@holdfast/protocol";

import { callAllPartitions } from "../../../runtime/index.ts";
import { bestMatches } from "../../operations/search/match-ranking.ts";
import { SEARCH_PARTITION } from "../../operations/search/partition-search.ts";
import { matchDeployments, matchSchedules, matchServices } from "../../operations/search/registry-search.ts";
import { matchTags } from "../../operations/search/tags.ts";
import { readQuery, type AdminResponse, type AdminExchange } from "../request-context.ts";

/** Matches a string without the whitespace and quotes around it. */
const UNQUOTED = /[^\s"'`“”‘’](?:.*[^\s"'`“”‘’])?/su;

export async function search(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine, operator } = exchange;
  const { q = "" } = readQuery(exchange, "q");
  const text = UNQUOTED.exec(q)?.[0].slice(0, SEARCH_LENGTH_MAX).toWellFormed();
  if (text === undefined) return { body: { items: [] } satisfies SearchResults };
  const all = await callAllPartitions(engine, SEARCH_PARTITION, { text, operator });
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
  const matches = kinds.flatMap(bestMatches).toSorted((a, b) => a.rank - b.rank);
  return { body: { items: matches.map(({ result }) => result) } satisfies SearchResults };
}
