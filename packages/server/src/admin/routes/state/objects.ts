/** Lists object keys across all services, and shows the queue of one key with its holder and waiters. */

import { toObjectKey } from "@holdfast/engine";
import type { InvocationSummary, KeyQueue, ObjectList } from "@holdfast/protocol";

import { callAllPartitions } from "../../../runtime/index.ts";
import { blockedByHolder } from "../../operations/invocations/blocking-chain.ts";
import { invocationSummary, waitContextOf } from "../../operations/invocations/invocation-view.ts";
import { compareStrings } from "../../operations/pagination/merge-pages.ts";
import { FIND_OBJECTS, firstInQueue } from "../../operations/search/object-search.ts";
import { type AdminExchange, type AdminResponse, pageSizeOf, readQuery } from "../request-context.ts";
import { requireObjectName, requireStateful } from "./state.ts";

/** Lists the objects with the longest queues first, followed by the others in name order. */
export async function listObjects(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const { service, prefix = "", limit } = readQuery(exchange, "service", "prefix", "limit");
  const most = pageSizeOf(limit);
  if (service !== undefined) requireStateful(exchange, service);
  // Omit workflows by default. Every workflow run has its own key, and most have neither state nor a queue.
  const services =
    service === undefined
      ? [...engine.tables.services.values()].flatMap(({ manifest: { name, kind } }) =>
          kind === "object" ? [name] : [],
        )
      : [service];
  const all = await callAllPartitions(engine, FIND_OBJECTS, { services, prefix, most });
  const found = all.flat();
  if (all.length > 1) found.sort(([a, m], [b, n]) => n.queued - m.queued || compareStrings(a, b));
  const body: ObjectList = {
    items: found.slice(0, most).map(([, info]) => info),
    hasMore: found.length > most,
  };
  return { body };
}

export async function getQueue(exchange: AdminExchange): Promise<AdminResponse> {
  const { engine } = exchange;
  const { scope, limit } = readQuery(exchange, "scope", "limit");
  const address = requireObjectName(exchange, { scope });
  const most = pageSizeOf(limit);
  const key = toObjectKey(address);
  const holder = engine.tables.objects.get(key)?.holder;
  const blocked = holder === undefined ? undefined : await blockedByHolder(engine, holder);
  const rows = await firstInQueue(engine, key, most);
  const context = await waitContextOf(engine, rows);
  const queue: InvocationSummary[] = [];
  for (const row of rows) {
    await engine.pause();
    queue.push(invocationSummary(context, row));
  }
  const object = engine.tables.objects.get(key);
  const body: KeyQueue = {
    ...address,
    ...(blocked === undefined ? {} : { blockedBy: blocked }),
    queued: object?.inboxLength ?? 0,
    queue,
    version: object?.stateVersion ?? 0,
  };
  return { body };
}
