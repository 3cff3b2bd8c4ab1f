/** Lists object keys across all services, and shows the queue of one key with its holder and waiters. */

import {
  inboxKey,
  objectKey,
  objectKeyOf,
  splitObjectKey,
  type Invocation,
  type ObjectName,
  type ObjectRow,
} from "@holdfast/engine";
import type { InvocationSummary, KeyQueue, ObjectInfo, ObjectList } from "@holdfast/protocol";

import { listed } from "../base/shown-length.ts";
import { iso } from "../base/shown-time.ts";
import type { EngineAccess, Procedure } from "../engine/engine-access.ts";
import { askAll } from "../engine/partition-calls.ts";
import { queryCount, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { blockedByHolder } from "./invocations/blocking-chain.ts";
import { summaryOf, waitContextOf } from "./invocations/invocation-view.ts";
import { compareTexts } from "./partitions/merge-runs.ts";
import { keyInfo, requireAddress, requireState } from "./state.ts";

const SHOWN_DEFAULT = 100;
const SHOWN_MAX = 1_000;
/** The number of rows to read between pauses. */
const STEP_ROWS = 20;
/** The lower bound for scanning object keys. Limit queue keys sort before this character, and service names do not. */
const FIRST_NAME = "\u0002";
const LAST_KEY = "\uffff\uffff";

/** A search result. It omits the object's row, which contains all of the object's state. */
type Found = readonly [name: ObjectName, info: ObjectInfo];
type IsWanted = (name: ObjectName) => boolean;

/** Lists the objects with the longest queues first, followed by the others in name order. */
export async function listObjects(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  const { service, prefix = "", limit } = readQuery(exchange, "service", "prefix", "limit");
  const most = Math.max(1, queryCount(limit, "limit", SHOWN_DEFAULT, SHOWN_MAX));
  if (service !== undefined) requireState(exchange, service);
  // Omit workflows by default. Every workflow run has its own key, and most have neither state nor a queue.
  const services =
    service === undefined
      ? [...engine.tables.services.values()].flatMap(({ manifest: { name, kind } }) =>
          kind === "object" ? [name] : [],
        )
      : [service];
  const all = await askAll(engine, OBJECTS, { services, prefix, most });
  const found = all.flat();
  if (all.length > 1) found.sort(([a, m], [b, n]) => n.queued - m.queued || compareTexts(a, b));
  const body: ObjectList = {
    items: found.slice(0, most).map(([, info]) => info),
    hasMore: found.length > most,
  };
  return { body };
}

type ObjectQuery = { readonly services: readonly string[]; readonly prefix: string; readonly most: number };

export const OBJECTS: Procedure<ObjectQuery, Array<[string, ObjectInfo]>> = {
  name: "admin.objects",
  run: findObjects,
};

/** Returns this partition's first objects by their table keys. Returns more than `most` if it has more. */
async function findObjects(
  engine: EngineAccess,
  { services, prefix, most }: ObjectQuery,
): Promise<Array<[string, ObjectInfo]>> {
  const isWanted: IsWanted = (name) => services.includes(name.service) && name.key.startsWith(prefix);
  const found = new Map<string, ObjectInfo>();
  for (const [name, info] of await longestQueues(engine, isWanted, most + 1))
    found.set(objectKeyOf(name), info);
  for (const each of services.toSorted()) {
    if (found.size > most) break;
    for (const [name, info] of await firstKeys(engine, each, prefix, most + 1))
      if (!found.has(objectKeyOf(name))) found.set(objectKeyOf(name), info);
  }
  return [...found];
}

export async function getQueue(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  const { scope, limit } = readQuery(exchange, "scope", "limit");
  const address = requireAddress(exchange, { scope });
  const most = Math.max(1, queryCount(limit, "limit", SHOWN_DEFAULT, SHOWN_MAX));
  const key = objectKeyOf(address);
  const holder = engine.tables.objects.get(key)?.holder;
  const blocked = holder === undefined ? undefined : await blockedByHolder(engine, holder);
  const rows = await firstInQueue(engine, key, most);
  const context = await waitContextOf(engine, rows);
  const queue: InvocationSummary[] = [];
  for (const row of rows) {
    await engine.pause();
    queue.push(summaryOf(context, row));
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

/** Returns the first queued invocations in order, skipping the gaps left by cancelled ones. */
export async function firstInQueue(
  engine: EngineAccess,
  object: string,
  most: number,
): Promise<ReadonlyArray<Readonly<Invocation>>> {
  const { objects, inbox, invocations } = engine.tables;
  const rows: Array<Readonly<Invocation>> = [];
  const { inboxHead = 0, inboxTail = 0 } = objects.get(object) ?? {};
  for (let place = inboxHead; place < inboxTail && rows.length < most; place++) {
    if (place % STEP_ROWS === 0) await engine.pause();
    const entry = inbox.get(inboxKey(object, place));
    const row = entry === undefined ? undefined : invocations.get(entry.id);
    if (row?.status === "queued") rows.push(row);
  }
  return rows;
}

/** Returns the objects with the longest queues across all services. */
export async function longestQueuesOf(engine: EngineAccess, most: number): Promise<readonly ObjectInfo[]> {
  return (await longestQueues(engine, () => true, most)).map(([, info]) => info);
}

/** Reads one row for each key that has a queue. It does not read the queues, which may be long. */
async function longestQueues(
  engine: EngineAccess,
  isWanted: IsWanted,
  most: number,
): Promise<readonly Found[]> {
  const { objects, inbox } = engine.tables;
  const keys = new Set<string>();
  const see = (entry: string): void => {
    if (entry >= FIRST_NAME) keys.add(objectOfEntry(entry));
  };
  await engine.pause();
  for (const _step of inbox.inSteps(see)) await engine.pause();
  for await (const key of storedQueues(engine)) keys.add(key);
  let found: Found[] = [];
  const cut = (): void => {
    found = found.toSorted(([, a], [, b]) => b.queued - a.queued).slice(0, most);
  };
  let read = 0;
  for (const key of keys) {
    const name = splitObjectKey(key);
    if (!isWanted(name)) continue;
    if (read++ % STEP_ROWS === 0) await engine.pause();
    const row = objects.get(key);
    if (row !== undefined && row.inboxLength > 0) found.push([name, objectInfo(engine, name, row)]);
    if (found.length >= 2 * most) cut();
  }
  cut();
  return found;
}

/** Yields the keys of the objects that had a queue at the last checkpoint. */
export async function* storedQueues(engine: EngineAccess): AsyncGenerator<string, void, void> {
  for (let from = FIRST_NAME; ;) {
    await engine.pause();
    const [first] = engine.store.scan("inbox", from, LAST_KEY, 1);
    if (first === undefined) return;
    yield objectOfEntry(first[0]);
    // Skip past all positions in this queue. Positions are digits, which sort before ":".
    from = `${objectOfEntry(first[0])}\u0000:`;
  }
}

/** Extracts the object key from the key of a queue entry. */
function objectOfEntry(entry: string): string {
  return entry.slice(0, entry.lastIndexOf("\u0000"));
}

/** Returns the first keys of a service that have this prefix: unscoped keys first, then the keys of each scope. */
async function firstKeys(
  engine: EngineAccess,
  service: string,
  prefix: string,
  most: number,
): Promise<readonly Found[]> {
  const { objects } = engine.tables;
  const found: Found[] = [];
  for (let scope: string | undefined; ;) {
    await engine.pause();
    const from = objectKey(service, prefix, scope);
    const to = objectKey(service, prefix + LAST_KEY, scope);
    for (const [key, row] of objects.each(from, to)) {
      const name = splitObjectKey(key);
      found.push([name, objectInfo(engine, name, row)]);
      if (found.length >= most) return found;
      await engine.pause();
    }
    const behind = scope === undefined ? objectKey(service, "", "") : objectKey(service, LAST_KEY, scope);
    const [next] = objects.scan(behind, service + FIRST_NAME, 1);
    if (next === undefined) return found;
    scope = splitObjectKey(next[0]).scope;
  }
}

function objectInfo({ tables }: EngineAccess, name: ObjectName, row: Readonly<ObjectRow>): ObjectInfo {
  const holder = row.holder === undefined ? undefined : tables.invocations.get(row.holder);
  return {
    ...name,
    ...keyInfo(listed(name.key), row),
    ...(holder === undefined
      ? {}
      : {
          heldBy: holder.target.handler,
          heldSince: iso(holder.startedAt === 0 ? holder.modifiedAt : holder.startedAt),
        }),
  };
}
