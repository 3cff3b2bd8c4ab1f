/** `GET /search`. The console sends it on every keystroke, so no part of it reads a number of rows that grows with the store. */

import { SEARCH_LENGTH_MAX, type Identity, type SearchResults } from "@holdfast/protocol";
import type { FoundLabels } from "@holdfast/storage";

import type { Procedure } from "../../engine/engine-access.ts";
import { askAll } from "../../engine/partition-calls.ts";
import { readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { matchDeployments, matchSchedules, matchServices } from "./definitions.ts";
import { matchInvocations } from "./invocations.ts";
import { keyQueriesOf, matchKeys } from "./keys.ts";
import { best, type Match } from "./match.ts";
import { matchTags } from "./tags.ts";
import { searchUnstored } from "./unstored.ts";

/** Matches a string without the whitespace and quotes around it. */
const UNQUOTED = /[^\s"'`“”‘’](?:.*[^\s"'`“”‘’])?/su;

type OwnMatches = {
  readonly invocations: readonly Match[];
  readonly keys: readonly Match[];
  readonly labels: readonly FoundLabels[];
};

export const MATCHES: Procedure<{ readonly text: string; readonly operator: Identity }, OwnMatches> = {
  name: "admin.search",
  async run(engine, { text, operator }) {
    const keyQueries = keyQueriesOf(engine.tables, text);
    // Read memory first. A row that leaves memory in the meantime is in the store by then.
    const unstored = await searchUnstored(engine, text, keyQueries);
    const labels = [unstored.labels, await engine.store.findLabels(text)];
    return {
      invocations: await matchInvocations(engine, operator, text, { ids: unstored.ids, labels }),
      keys: await matchKeys(engine, keyQueries, unstored.keyed),
      labels,
    };
  },
};

export async function search(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine, operator } = exchange;
  const { q = "" } = readQuery(exchange, "q");
  const text = UNQUOTED.exec(q)?.[0].slice(0, SEARCH_LENGTH_MAX).toWellFormed();
  if (text === undefined) return { body: { items: [] } satisfies SearchResults };
  const all = await askAll(engine, MATCHES, { text, operator });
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
  const matches = kinds.flatMap(best).toSorted((a, b) => a.rank - b.rank);
  return { body: { items: matches.map(({ result }) => result) } satisfies SearchResults };
}
