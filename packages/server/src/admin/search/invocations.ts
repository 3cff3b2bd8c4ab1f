/** Searches invocations by id and idempotency key, and the tags of invocations. */

import type { Tables } from "@holdfast/engine";
import { isTagValue, parseAwakeableId, splitTag, type Identity } from "@holdfast/protocol";
import type { FoundLabels } from "@holdfast/storage";

import { LISTED_LENGTH_MAX } from "../../base/shown-length.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { summaryOf, waitContextOf } from "../invocations/invocation-view.ts";
import { shownTo } from "../payloads.ts";
import { prefixRank, RANKS, RESULTS_MAX, type Match } from "./match.ts";

/** All ids share their first characters, so a prefix must be longer. */
const ID_START = /^inv_1./;
const WAITS_MAX = 5;

type Candidate = { readonly id: string; readonly rank: number; readonly matchedBy: "id" | "idempotencyKey" };
type Found = { readonly ids: readonly string[]; readonly labels: readonly FoundLabels[] };

export async function matchInvocations(
  engine: EngineAccess,
  operator: Identity,
  text: string,
  { ids, labels }: Found,
): Promise<readonly Match[]> {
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
    if (chosen.size === RESULTS_MAX) break;
    await engine.pause();
    const row = chosen.has(candidate.id) ? undefined : engine.tables.invocations.get(candidate.id);
    if (row !== undefined) chosen.set(row.id, { ...candidate, status: row.status });
  }
  const context = await waitContextOf(engine, [...chosen.values()]);
  const matches: Match[] = [];
  for (const { id, rank, matchedBy } of chosen.values()) {
    await engine.pause();
    const row = engine.tables.invocations.get(id);
    if (row === undefined) continue;
    const summary = summaryOf(context, row, { lengthMax: LISTED_LENGTH_MAX, waitsMax: WAITS_MAX });
    matches.push({ rank, result: { kind: "invocation", invocation: shownTo(operator, summary), matchedBy } });
  }
  return matches;
}

function byId({ store }: EngineAccess, text: string, unstored: readonly string[]): readonly Candidate[] {
  const prefix = parseAwakeableId(text)?.invocationId ?? text;
  if (!ID_START.test(prefix)) return [];
  const stored = store.scan("invocations", prefix, `${prefix}\uffff`, RESULTS_MAX).map(([id]) => id);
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
): Promise<FoundLabels["invocations"]> {
  const found: Array<FoundLabels["invocations"][number]> = [];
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

export function matchTags(tables: Tables, text: string, labels: readonly FoundLabels[]): readonly Match[] {
  const tags = labels.flatMap((each) => each.tags);
  const matches = tags.map(({ name, value }): Match => {
    const isExact = text === value || text === `${name}=${value}`;
    return { rank: isExact ? RANKS.exact : RANKS.prefix, result: { kind: "tag", name, value } };
  });
  const [name, value = ""] = splitTag(text) ?? [];
  if (name === undefined || value === "" || !isTagValue(value) || !usesTags(tables)) return matches;
  if (matches.some(({ rank }) => rank === RANKS.exact)) return matches;
  // Keep room for the typed value, because it is the only way to reach a tag that only older invocations have.
  const typed: Match = { rank: RANKS.unconfirmed, result: { kind: "tag", name, value, isUnconfirmed: true } };
  return [...matches.slice(0, RESULTS_MAX - 1), typed];
}

/** The names of tags are not known in advance, because a handler's tag function computes them. */
function usesTags({ services }: Tables): boolean {
  return [...services.values()].some(({ tagSources }) => tagSources.size > 0);
}
