/** Searches the invocations in memory, which the store may not have yet. Checkpoints limit their number. */

import { LabelMatches, type FoundLabels, type KeyQuery } from "@holdfast/storage";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { SEARCH_RESULTS_MAX } from "./match.ts";

/** The number of most recent rows that are decoded to read their tags and idempotency keys. */
const DECODED_MAX = 1_000;

export type InMemoryMatches = {
  /** The invocations whose ids start with the string. */
  readonly ids: readonly string[];
  /** One invocation for each matching key. */
  readonly keyed: readonly string[];
  readonly labels: FoundLabels;
};

export async function searchInMemory(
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
