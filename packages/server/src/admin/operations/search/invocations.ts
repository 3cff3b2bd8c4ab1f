/** Searches invocations by id and idempotency key. */

import { parseAwakeableId, type Identity } from "@holdfast/protocol";
import type { TagAndKeyMatches } from "@holdfast/storage";

import { LISTED_LENGTH_MAX } from "../../../base/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { redactPayloads } from "../access/payload-redaction.ts";
import { invocationSummary, waitContextOf } from "../invocations/invocation-view.ts";
import { prefixRank, SEARCH_RESULTS_MAX, type SearchMatch } from "./match-ranking.ts";

/** All ids share their first characters, so a prefix must be longer. */
const ID_START = /^inv_1./;
const WAITS_MAX = 5;

type Candidate = { readonly id: string; readonly rank: number; readonly matchedBy: "id" | "idempotencyKey" };
type Found = { readonly ids: readonly string[]; readonly labels: readonly TagAndKeyMatches[] };

export async function matchInvocations(
  engine: EngineAccess,
  operator: Identity,
  text: string,
  { ids, labels }: Found,
): Promise<readonly SearchMatch[]> {
  const labeled = labels.flatMap(({ invocations }) => invocations);
  const candidates = [
    ...byId(engine, text, ids),
    ...[...(await byDerivedId(engine, text)), ...labeled].map(({ id, idempotencyKey }): Candidate => ({
      id,
      rank: prefixRank(idempotencyKey, text),
      matchedBy: "idempotencyKey",
    })),
  ];
  const chosen = new Map<string, Candidate & { readonly status: string }>();
  for (const candidate of candidates.toSorted((a, b) => a.rank - b.rank)) {
    if (chosen.size === SEARCH_RESULTS_MAX) break;
    await engine.pause();
    const row = chosen.has(candidate.id) ? undefined : engine.tables.invocations.get(candidate.id);
    if (row !== undefined) chosen.set(row.id, { ...candidate, status: row.status });
  }
  const context = await waitContextOf(engine, [...chosen.values()]);
  const matches: SearchMatch[] = [];
  for (const { id, rank, matchedBy } of chosen.values()) {
    await engine.pause();
    const row = engine.tables.invocations.get(id);
    if (row === undefined) continue;
    const summary = invocationSummary(context, row, { lengthMax: LISTED_LENGTH_MAX, waitsMax: WAITS_MAX });
    matches.push({
      rank,
      result: { kind: "invocation", invocation: redactPayloads(operator, summary), matchedBy },
    });
  }
  return matches;
}

/** Returns the invocation id, or the start of one, that the string denotes. */
export function idPrefixOf(text: string): string | undefined {
  const prefix = parseAwakeableId(text)?.invocationId ?? text;
  return ID_START.test(prefix) ? prefix : undefined;
}

function byId({ store }: EngineAccess, text: string, unstored: readonly string[]): readonly Candidate[] {
  const prefix = idPrefixOf(text);
  if (prefix === undefined) return [];
  const stored = store.scan("invocations", prefix, `${prefix}\uffff`, SEARCH_RESULTS_MAX).map(([id]) => id);
  return [prefix, ...unstored, ...stored].map((id) => ({
    id,
    rank: prefixRank(id, prefix),
    matchedBy: "id",
  }));
}

/**
 * Finds invocations of any age by a complete idempotency key, from which their ids are derived. The id also depends on the
 * object key, the scope and the principal, so this finds only calls that have none of them.
 */
async function byDerivedId(
  engine: EngineAccess,
  idempotencyKey: string,
): Promise<TagAndKeyMatches["invocations"]> {
  const found: Array<TagAndKeyMatches["invocations"][number]> = [];
  for (const [service, { handlers }] of engine.tables.services) {
    for (const [handler, { kind }] of handlers) {
      if (kind !== "plain") continue;
      await engine.pause();
      const id = engine.invocationIdFor({ service, handler, key: "", idempotencyKey, isRun: false });
      if (engine.tables.invocations.get(id) !== undefined) found.push({ id, idempotencyKey });
    }
  }
  return found;
}
