/** Finds object keys across all services, and reads their queues. */

import {
  type ObjectRow,
  inboxKey,
  objectRowKey,
  toObjectRowKey,
  splitObjectRowKey,
  type Invocation,
  type ObjectRef,
} from "@holdfast/engine";
import type { StateKeyInfo, ObjectInfo } from "@holdfast/protocol";

import { toIso, truncateForList } from "../../../base/index.ts";
import type { EngineAccess, Rpc } from "../../../runtime/index.ts";
import { MAX_KEY_SUFFIX } from "../pagination/merge-pages.ts";

export function toStateKeyInfo(key: string, row: Readonly<ObjectRow>): StateKeyInfo {
  return {
    key,
    version: row.stateVersion,
    entries: row.state.size,
    bytes: row.stateBytes,
    ...(row.lists === undefined ? {} : { lists: row.lists.size }),
    ...(row.holder === undefined ? {} : { lockedBy: row.holder }),
    queued: row.inboxLength,
  };
}

/** The number of rows to read between pauses. */
const STEP_ROWS = 20;
/** The lower bound for scanning object keys. Limit queue keys sort before this character, and service names do not. */
const FIRST_NAME = "\u0002";

/** A search result. It omits the object's row, which contains all of the object's state. */
type Found = readonly [name: ObjectRef, info: ObjectInfo];
type IsWanted = (name: ObjectRef) => boolean;

type ObjectQuery = { readonly services: readonly string[]; readonly prefix: string; readonly most: number };

export const FIND_OBJECTS_RPC: Rpc<ObjectQuery, Array<[string, ObjectInfo]>> = {
  name: "admin.objects",
  /** Returns this partition's first objects by their table keys. Returns more than `most` if it has more. */
  async run(engine, { services, prefix, most }) {
    const isMatch: IsWanted = (name) => services.includes(name.service) && name.key.startsWith(prefix);
    const found = new Map<string, ObjectInfo>();
    for (const [name, info] of await longestQueues(engine, isMatch, most + 1))
      found.set(toObjectRowKey(name), info);
    for (const each of services.toSorted()) {
      if (found.size > most) break;
      for (const [name, info] of await firstKeys(engine, each, prefix, most + 1))
        if (!found.has(toObjectRowKey(name))) found.set(toObjectRowKey(name), info);
    }
    return [...found];
  },
};

/** Returns the first queued invocations in order, skipping the gaps left by cancelled ones. */
export async function readInboxEntries(
  engine: EngineAccess,
  object: string,
  limit: number,
): Promise<ReadonlyArray<Readonly<Invocation>>> {
  const { objects, inbox, invocations } = engine.tables;
  const rows: Array<Readonly<Invocation>> = [];
  const { inboxHead = 0, inboxTail = 0 } = objects.get(object) ?? {};
  for (let position = inboxHead; position < inboxTail && rows.length < limit; position++) {
    if (position % STEP_ROWS === 0) await engine.pause();
    const entry = inbox.get(inboxKey(object, position));
    const row = entry === undefined ? undefined : invocations.get(entry.id);
    if (row?.status === "queued") rows.push(row);
  }
  return rows;
}

/** Returns the objects with the longest queues across all services. */
export async function longestInboxes(engine: EngineAccess, limit: number): Promise<readonly ObjectInfo[]> {
  return (await longestQueues(engine, () => true, limit)).map(([, info]) => info);
}

/** Reads one row for each key that has a queue. It does not read the queues, which may be long. */
async function longestQueues(
  engine: EngineAccess,
  isMatch: IsWanted,
  limit: number,
): Promise<readonly Found[]> {
  const { objects, inbox } = engine.tables;
  const keys = new Set<string>();
  const see = (entry: string): void => {
    if (entry >= FIRST_NAME) keys.add(objectOfEntry(entry));
  };
  await engine.pause();
  for (const _step of inbox.inSteps(see)) await engine.pause();
  for await (const key of storedInboxKeys(engine)) keys.add(key);
  let found: Found[] = [];
  const cut = (): void => {
    found = found.toSorted(([, a], [, b]) => b.queued - a.queued).slice(0, limit);
  };
  let read = 0;
  for (const key of keys) {
    const name = splitObjectRowKey(key);
    if (!isMatch(name)) continue;
    if (read++ % STEP_ROWS === 0) await engine.pause();
    const row = objects.get(key);
    if (row !== undefined && row.inboxLength > 0) found.push([name, objectInfo(engine, name, row)]);
    if (found.length >= 2 * limit) cut();
  }
  cut();
  return found;
}

/** Yields the keys of the objects that had a queue at the last checkpoint. */
export async function* storedInboxKeys(engine: EngineAccess): AsyncGenerator<string, void, void> {
  for (let from = FIRST_NAME; ;) {
    await engine.pause();
    const [first] = engine.store.scan("inbox", from, MAX_KEY_SUFFIX, 1);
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
  limit: number,
): Promise<readonly Found[]> {
  const { objects } = engine.tables;
  const found: Found[] = [];
  for (let scope: string | undefined; ;) {
    await engine.pause();
    const from = objectRowKey(service, prefix, scope);
    const to = objectRowKey(service, prefix + MAX_KEY_SUFFIX, scope);
    for (const [key, row] of objects.each(from, to)) {
      const name = splitObjectRowKey(key);
      found.push([name, objectInfo(engine, name, row)]);
      if (found.length >= limit) return found;
      await engine.pause();
    }
    const after =
      scope === undefined ? objectRowKey(service, "", "") : objectRowKey(service, MAX_KEY_SUFFIX, scope);
    const [next] = objects.scan(after, service + FIRST_NAME, 1);
    if (next === undefined) return found;
    scope = splitObjectRowKey(next[0]).scope;
  }
}

function objectInfo({ tables }: EngineAccess, name: ObjectRef, row: Readonly<ObjectRow>): ObjectInfo {
  const holder = row.holder === undefined ? undefined : tables.invocations.get(row.holder);
  return {
    ...name,
    ...toStateKeyInfo(truncateForList(name.key), row),
    ...(holder === undefined
      ? {}
      : {
          heldBy: holder.target.handler,
          heldSince: toIso(holder.startedAt === 0 ? holder.modifiedAt : holder.startedAt),
        }),
  };
}
