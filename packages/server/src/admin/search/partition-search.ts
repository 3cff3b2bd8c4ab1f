/** Finds the matches of a search in one partition. */

import type { Identity } from "@holdfast/protocol";
import type { FoundLabels } from "@holdfast/storage";

import type { Procedure } from "../../engine/engine-access.ts";
import { matchInvocations } from "./invocations.ts";
import { keyQueriesOf, matchKeys } from "./keys.ts";
import type { SearchMatch } from "./match.ts";
import { searchInMemory } from "./unstored.ts";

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
