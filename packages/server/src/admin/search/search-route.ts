/** `GET /search`. The console sends it on every keystroke, so no part of it reads a number of rows that grows with the store. */

import { SEARCH_LENGTH_MAX, type SearchResults } from "@holdfast/protocol";

import { readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { matchDeployments, matchSchedules, matchServices } from "./definitions.ts";
import { matchInvocations } from "./invocations.ts";
import { keyQueriesOf, matchKeys } from "./keys.ts";
import { best } from "./match.ts";
import { matchTags } from "./tags.ts";
import { searchUnstored } from "./unstored.ts";

/** Matches a string without the whitespace and quotes around it. */
const UNQUOTED = /[^\s"'`“”‘’](?:.*[^\s"'`“”‘’])?/su;

export async function search(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine, operator } = exchange;
  const { q = "" } = readQuery(exchange, "q");
  const text = UNQUOTED.exec(q)?.[0].slice(0, SEARCH_LENGTH_MAX).toWellFormed();
  if (text === undefined) return { body: { items: [] } satisfies SearchResults };
  const keyQueries = keyQueriesOf(engine.tables, text);
  // Read memory first. A row that leaves memory in the meantime is in the store by then.
  const unstored = await searchUnstored(engine, text, keyQueries);
  const labels = [unstored.labels, await engine.store.findLabels(text)];
  const kinds = [
    await matchInvocations(engine, operator, text, { ids: unstored.ids, labels }),
    await matchServices(engine, text),
    await matchKeys(engine, keyQueries, unstored.keyed),
    matchTags(engine.tables, text, labels),
    await matchSchedules(engine, text),
    await matchDeployments(engine, text),
  ];
  const matches = kinds.flatMap(best).toSorted((a, b) => a.rank - b.rank);
  return { body: { items: matches.map(({ result }) => result) } satisfies SearchResults };
}
