/** Finds the matches of a search in one partition. */

import type { Identity } from "@holdfast/protocol";
import { type FoundLabels, type KeyQuery, LabelMatches } from "@holdfast/storage";

import type { EngineAccess, Procedure } from "../../../runtime/index.ts";
import { matchInvocations } from "./invocations.ts";
import { keyQueriesOf, matchKeys } from "./keys.ts";
import { SEARCH_RESULTS_MAX, type SearchMatch } from "./match.ts";

// Searches the invocations in memory, which the store may not have yet. Checkpoints limit their number.

/** The number of most recent rows that are decoded to read their tags and idempotency keys. */
const DECODED_MAX = 1_000;

type InMemoryMatches = {
  /** The invocations whose ids start with the string. */
  readonly ids: readonly string[];
  /** One invocation for each matching key. */
  readonly keyed: readonly string[];
  readonly labels: FoundLabels;
};

async function searchInMemory(
  engine: EngineAccess,
  text: string,
  keyQueries: readonly KeyQuery[],
): Promise<InMemoryMatches> {
  const { invocations } = engine.tables;
  const all: string[] = [];
  const ids: string[] = [];
  const keyed = new Map<string, string>();
  await engine.pause();
  const steps = invocations.inSteps((id, columns) => {
    const target = columns ?? invocations.peek(id)?.target;
    if (target === undefined) return;
    all.push(id);
    if (ids.length < SEARCH_RESULTS_MAX && id.startsWith(text)) ids.push(id);
    for (const { prefix, service = target.service, limit } of keyQueries) {
      if (target.key === "" || service !== target.service || !target.key.startsWith(prefix)) continue;
      if (keyed.size < limit || target.key === prefix) keyed.set(`${service}/${target.key}`, id);
    }
  });
  for (const _step of steps) await engine.pause();
  const labels = new LabelMatches(text);
  for (const id of all.slice(-DECODED_MAX).reverse()) {
    await engine.pause();
    const row = invocations.peek(id);
    if (row !== undefined) labels.add(row);
  }
  return { ids, keyed: [...keyed.values()], labels: labels.found() };
}

type OwnMatches = {
  readonly invocations: readonly SearchMatch[];
  readonly keys: readonly SearchMatch[];
  readonly labels: readonly FoundLabels[];
};

export const SEARCH_PARTITION: Procedure<{ readonly text: string; readonly operator: Identity }, OwnMatches> =
  {
    name: "admin.search",
    async run(engine, { text, operator }) {
      const keyQueries = keyQueriesOf(engine.tables, text);
      // Read memory first. A row that leaves memory in the meantime is in the store by then.
      const unstored = await searchInMemory(engine, text, keyQueries);
      const labels = [unstored.labels, await engine.store.findLabels(text)];
      return {
        invocations: await matchInvocations(engine, operator, text, { ids: unstored.ids, labels }),
        keys: await matchKeys(engine, keyQueries, unstored.keyed),
        labels,
      };
    },
  };
