/** Finds a delivery under the other names of a renamed handler, because a provider can send it to each of their URLs. */

import type { Tables } from "@holdfast/engine";

import type { EngineAccess } from "../engine/engine-access.ts";
import type { InvokeRecord } from "./invoke-record.ts";

/** Each name has the form "service/handler". */
type OtherNames = ReadonlyMap<string, readonly string[]>;

/** A change of the routing replaces `Tables.services`, so an entry is never stale. */
const cache = new WeakMap<Tables["services"], OtherNames>();

function findOtherNames(services: Tables["services"]): OtherNames {
  const cached = cache.get(services);
  if (cached !== undefined) return cached;
  const others = new Map<string, readonly string[]>();
  for (const [service, { manifest }] of services) {
    for (const { name: handler, renamedFrom = [] } of manifest.handlers) {
      const names = [`${service}/${handler}`, ...renamedFrom];
      for (const name of names)
        others.set(name, [...(others.get(name) ?? []), ...names.filter((each) => each !== name)]);
    }
  }
  cache.set(services, others);
  return others;
}

/**
 * Addresses the record to the name that accepted the delivery first, so that the state machine treats it as a redelivery to
 * that name. Finds only the invocations of this partition. Propose the result in the same tick.
 */
export function withAcceptedName(engine: EngineAccess, record: InvokeRecord): InvokeRecord {
  const { tables } = engine;
  const { target, idempotencyKey, inputHash } = record;
  const names = findOtherNames(tables.services).get(`${target.service}/${target.handler}`) ?? [];
  if (names.length === 0 || tables.invocations.get(record.id) !== undefined) return record;
  for (const name of names) {
    const [service = "", handler = ""] = name.split("/");
    if (tables.service(service)?.handlers.get(handler)?.verifies !== true) continue;
    const other = { ...target, service, handler };
    const id = engine.invocationIdFor({ ...other, idempotencyKey, isRun: false });
    // An invocation with another hash was not a delivery: it was accepted before the handler had a verifier.
    if (tables.invocations.get(id)?.inputHash === inputHash) return { ...record, id, target: other };
  }
  return record;
}
