/** Searches the keys of objects and workflows. A key exists while it has state or a retained invocation. */

import { objectKey, splitObjectKey, type ObjectName, type Tables } from "@holdfast/engine";
import type { KeyQuery } from "@holdfast/storage";

import { listed } from "../../base/shown-length.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { RANKS, RESULTS_MAX, type Match } from "./match.ts";

const LAST_KEY = "\uffff\uffff";

/** A key can contain a slash, so `cart/ada` is both a key prefix of any service and a key prefix of the service `cart`. */
export function keyQueriesOf(tables: Tables, text: string): readonly KeyQuery[] {
  const ofAll = { prefix: text, limit: RESULTS_MAX };
  const service = text.slice(0, Math.max(0, text.indexOf("/")));
  if (keyedKind(tables, service) === undefined) return [ofAll];
  return [{ service, prefix: text.slice(service.length + 1), limit: RESULTS_MAX }, ofAll];
}

/** `unstored` lists invocations with matching keys that the store may not have yet. */
export async function matchKeys(
  engine: EngineAccess,
  queries: readonly KeyQuery[],
  unstored: readonly string[],
): Promise<readonly Match[]> {
  const { tables, store } = engine;
  const names: ObjectName[] = [];
  const stored = await Promise.all(queries.map((query) => store.findKeys(query)));
  for (const id of [...stored.flat(), ...unstored]) {
    await engine.pause();
    const row = tables.invocations.get(id);
    if (row !== undefined) names.push(row.target);
  }
  for (const query of queries) names.push(...(await keysWithState(engine, query)));
  return names.flatMap(({ service, key, scope }): readonly Match[] => {
    const serviceKind = keyedKind(tables, service);
    if (serviceKind === undefined) return [];
    const isExact = queries.some((query) => query.prefix === key && service === (query.service ?? service));
    const name = { service, key: listed(key), ...(scope === undefined ? {} : { scope }) };
    return [{ rank: isExact ? RANKS.exact : RANKS.prefix, result: { kind: "key", ...name, serviceKind } }];
  });
}

/** Finds unscoped keys whose state may have outlived their invocations. */
async function keysWithState(engine: EngineAccess, query: KeyQuery): Promise<readonly ObjectName[]> {
  const { tables } = engine;
  const { prefix, limit } = query;
  const found: ObjectName[] = [];
  for (const service of query.service === undefined ? tables.services.keys() : [query.service]) {
    if (keyedKind(tables, service) === undefined) continue;
    await engine.pause();
    const from = objectKey(service, prefix);
    // A row contains all of a key's state. Once there are enough results, read only exact matches.
    if (found.length >= limit) {
      if (tables.objects.get(from) !== undefined) found.push({ service, key: prefix });
      continue;
    }
    for (const [key] of tables.objects.each(from, from + LAST_KEY)) {
      if (found.push(splitObjectKey(key)) >= limit) break;
      await engine.pause();
    }
  }
  return found;
}

function keyedKind(tables: Tables, service: string): "object" | "workflow" | undefined {
  const kind = tables.service(service)?.manifest.kind;
  return kind === "object" || kind === "workflow" ? kind : undefined;
}
