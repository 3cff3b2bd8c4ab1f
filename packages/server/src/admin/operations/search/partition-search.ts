/** Finds the matches of a search in one partition. */

import {
  objectRowKey,
  latestWorkflowRun,
  splitObjectRowKey,
  type ObjectRef,
  type Tables,
} from "@holdfast/engine";
import { parseAwakeableId, type Identity } from "@holdfast/protocol";
import { type TagAndKeyMatches, type KeyPrefixQuery, TagAndKeyMatcher } from "@holdfast/storage";

import { truncateForList } from "../../../base/index.ts";
import type { EngineAccess, Rpc } from "../../../runtime/index.ts";
import { redactPayloads } from "../access/payload-redaction.ts";
import { invocationSummary, loadWaitContext, BRIEF_SUMMARY } from "../invocations/invocation-view.ts";
import { MAX_KEY_SUFFIX } from "../pagination/merge-pages.ts";
import { prefixMatchRank, SEARCH_RESULTS_MAX, type SearchMatch, SEARCH_RANKS } from "./match-ranking.ts";

// Searches the invocations in memory, which the store may not have yet. Checkpoints limit their number.

/** The number of most recent rows that are decoded to read their tags and idempotency keys. */
const DECODED_MAX = 1_000;

type InMemoryMatches = {
  /** The invocations whose ids start with the string. */
  readonly ids: readonly string[];
  /** One invocation for each matching key. */
  readonly keyed: readonly string[];
  readonly labels: TagAndKeyMatches;
};

async function searchInMemory(
  engine: EngineAccess,
  text: string,
  keyQueries: readonly KeyPrefixQuery[],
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
  const labels = new TagAndKeyMatcher(text);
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
  readonly labels: readonly TagAndKeyMatches[];
};

export const SEARCH_PARTITION_RPC: Rpc<{ readonly text: string; readonly operator: Identity }, OwnMatches> = {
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

// Searches the keys of objects and workflows. A key exists while it has state or a retained invocation.

/** The maximum number of stored rows that one query examines for state. */
const STORED_ROWS_MAX = 200;

/** A key can contain a slash, so `cart/ada` is both a key prefix of any service and a key prefix of the service `cart`. */
function keyQueriesOf(tables: Tables, text: string): readonly KeyPrefixQuery[] {
  const ofAll = { prefix: text, limit: SEARCH_RESULTS_MAX };
  const service = text.slice(0, Math.max(0, text.indexOf("/")));
  if (keyedKind(tables, service) === undefined) return [ofAll];
  return [{ service, prefix: text.slice(service.length + 1), limit: SEARCH_RESULTS_MAX }, ofAll];
}

/** `unstored` lists invocations with matching keys that the store may not have yet. */
async function matchKeys(
  engine: EngineAccess,
  queries: readonly KeyPrefixQuery[],
  unstored: readonly string[],
): Promise<readonly SearchMatch[]> {
  const { tables, store } = engine;
  const names: ObjectRef[] = [];
  const stored = await Promise.all(queries.map((query) => store.findKeys(query)));
  for (const id of [...stored.flat(), ...unstored]) {
    await engine.pause();
    const row = tables.invocations.get(id);
    if (row !== undefined) names.push(row.target);
  }
  for (const query of queries) names.push(...(await keysWithState(engine, query)));
  return names.flatMap((found): readonly SearchMatch[] => {
    const { service, key, scope } = found;
    const serviceKind = keyedKind(tables, service);
    if (serviceKind === undefined) return [];
    const isExact = queries.some((query) => query.prefix === key && service === (query.service ?? service));
    const name = { service, key: truncateForList(key), ...(scope === undefined ? {} : { scope }) };
    const run = serviceKind === "workflow" ? latestWorkflowRun(tables, found) : undefined;
    const result = { kind: "key", ...name, serviceKind, ...(run && { runId: run.id }) } as const;
    return [{ rank: isExact ? SEARCH_RANKS.exact : SEARCH_RANKS.prefix, result }];
  });
}

/**
 * Finds unscoped keys whose state may have outlived their invocations. `Table.each` would be simpler, but it sorts all
 * matching keys in memory in one tick.
 */
async function keysWithState(engine: EngineAccess, query: KeyPrefixQuery): Promise<readonly ObjectRef[]> {
  const { tables, store } = engine;
  const { objects } = tables;
  const starts = (query.service === undefined ? [...tables.services.keys()] : [query.service])
    .filter((service) => keyedKind(tables, service) !== undefined)
    .map((service) => objectRowKey(service, query.prefix));
  const found = new Set<string>();
  // Read memory first. A row that leaves memory in the meantime is in the store by then.
  await engine.pause();
  const steps = objects.inSteps((key) => {
    if (found.size >= query.limit || !starts.some((start) => key.startsWith(start))) return;
    if (hasState(objects.peek(key))) found.add(key);
  });
  for (const _step of steps) await engine.pause();
  let readsLeft = STORED_ROWS_MAX;
  for (const start of starts) {
    await engine.pause();
    if (hasState(objects.get(start))) found.add(start);
    // A row contains all of a key's state, so read one row at a time, and no more than necessary.
    for (let from = start; found.size < query.limit && readsLeft > 0; readsLeft--) {
      const [key] = store.scan("objects", from, start + MAX_KEY_SUFFIX, 1)[0] ?? [];
      if (key === undefined) break;
      if (hasState(objects.get(key))) found.add(key);
      from = `${key}\u0000`;
      await engine.pause();
    }
  }
  return [...found].sort().map((key) => splitObjectRowKey(key));
}

/** A key without state has a row while it has a lock holder, a workflow run or a promise. */
function hasState(row: ReturnType<Tables["objects"]["get"]>): boolean {
  return row !== undefined && (row.state.size > 0 || row.lists !== undefined);
}

function keyedKind(tables: Tables, service: string): "object" | "workflow" | undefined {
  const kind = tables.service(service)?.manifest.kind;
  return kind === "object" || kind === "workflow" ? kind : undefined;
}

// Searches invocations by id and idempotency key.

/** All ids share their first characters, so a prefix must be longer. */
const ID_START = /^inv_1./;

type Candidate = { readonly id: string; readonly rank: number; readonly matchedBy: "id" | "idempotencyKey" };
type Found = { readonly ids: readonly string[]; readonly labels: readonly TagAndKeyMatches[] };

async function matchInvocations(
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
      rank: prefixMatchRank(idempotencyKey, text),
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
  const context = await loadWaitContext(engine, [...chosen.values()]);
  const matches: SearchMatch[] = [];
  for (const { id, rank, matchedBy } of chosen.values()) {
    await engine.pause();
    const row = engine.tables.invocations.get(id);
    if (row === undefined) continue;
    const summary = invocationSummary(context, row, BRIEF_SUMMARY);
    matches.push({
      rank,
      result: { kind: "invocation", invocation: redactPayloads(operator, summary), matchedBy },
    });
  }
  return matches;
}

/** Returns the invocation id, or the start of one, that the string denotes. */
export function parseCallIdPrefix(text: string): string | undefined {
  const prefix = parseAwakeableId(text)?.invocationId ?? text;
  return ID_START.test(prefix) ? prefix : undefined;
}

function byId({ store }: EngineAccess, text: string, unstored: readonly string[]): readonly Candidate[] {
  const prefix = parseCallIdPrefix(text);
  if (prefix === undefined) return [];
  const stored = store.scan("invocations", prefix, `${prefix}\uffff`, SEARCH_RESULTS_MAX).map(([id]) => id);
  return [prefix, ...unstored, ...stored].map((id) => ({
    id,
    rank: prefixMatchRank(id, prefix),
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
