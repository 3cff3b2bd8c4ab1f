/** Starts and reads invocations that belong to other partitions, for the components that run in the server. */

import {
  idAliasKey,
  objectLists,
  toObjectRowKey,
  routeNewId,
  callGroupRoutingKey,
  latestRestartId,
  type Invocation,
  type JournalEntry,
  type ObjectRow,
  type RecordBody,
  type Tables,
} from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess, Rpc } from "./engine-access.ts";

type InvokeRecord = Extract<RecordBody, { readonly kind: "invoke" }>;

/**
 * Spreads a call that any partition can run. If the call belongs to another partition, the state machine sends it there, and
 * later stores the outcome in the document `replyTo`.
 */
export function assignCallPartition(
  tables: Tables,
  record: InvokeRecord,
  reply: { readonly replyTo: string; readonly replyIf?: string },
  spreads = true,
): InvokeRecord {
  const { placement } = tables.partitions;
  if (placement === undefined) return record;
  const { target, idempotencyKey } = record;
  const routingKey = callGroupRoutingKey(tables, {
    ...target,
    idempotencyKey,
    queueing: record.extras?.queueing,
  });
  const id = routingKey === undefined && spreads ? routeNewId(placement, record.id, undefined) : record.id;
  const isRemote = tables.partitions.remoteOwnerOf(id) !== undefined;
  return isRemote ? { ...record, id, extras: { ...record.extras, ...reply } } : { ...record, id };
}

export type RemoteVirtualObject = ObjectRow & { readonly listRows: ReturnType<typeof objectLists> };

/** What another partition knows about an ID. `row` is undefined if the invocation does not exist. */
export type RemoteInvocation = {
  readonly id: string;
  readonly status: Invocation["status"];
  readonly row?: Readonly<Invocation> | undefined;
  readonly journal?: readonly JournalEntry[] | undefined;
  readonly object?: RemoteVirtualObject | undefined;
  readonly bytes: number;
};

/** "rows" adds the rows and those of their restarts. "journals" also adds their journals and objects. */
export type RemoteReadLevel = "status" | "rows" | "journals";

type Request = {
  readonly from: number;
  readonly sent: number;
  readonly ids: string[];
  readonly detail: RemoteReadLevel;
};

/** The response can omit the last IDs, but always includes the first. */
const READ: Rpc<Request, RemoteInvocation[]> = { name: "read-invocations" };
const PAGE_IDS = 250;
const PAGE_BYTES = 4 * 1024 * 1024;
const ROW_BYTES = 1_024;
/** How long a read waits for the messages that precede it, and how often it checks for them, in ms. */
const [DELIVERED_MS, POLL_MS] = [5_000, 2];

/**
 * Yields durable copies of invocations of other partitions. They reflect every message that this partition has sent, so a
 * missing invocation has completed. Throws `partition-unavailable`.
 */
export async function* readRemoteInvocations(
  { tables, partitions }: Pick<EngineAccess, "tables" | "partitions">,
  ids: readonly string[],
  detail: RemoteReadLevel,
): AsyncGenerator<RemoteInvocation> {
  for (const [to, own] of Map.groupBy(ids, (id) => tables.partitions.remoteOwnerOf(id))) {
    if (to === undefined) continue;
    if (partitions === undefined) throw new HoldfastError("partition-unavailable", { partition: to });
    const request = {
      from: partitions.placement.partition,
      sent: tables.partitions.link(to).tail - 1,
      detail,
    };
    for (let at = 0; at < own.length;) {
      const copies = await partitions.call(to, READ, { ...request, ids: own.slice(at, at + PAGE_IDS) });
      for (const copy of copies) if (copy.id === own[at]) at += 1;
      yield* copies;
    }
  }
}

export function serveRemoteReads(engine: EngineAccess): void {
  const { tables, partitions } = engine;
  partitions?.serve(READ, async ({ from, sent, ids, detail }) => {
    for (let waitedMs = 0; tables.partitions.link(from).received < sent; waitedMs += POLL_MS) {
      if (waitedMs >= DELIVERED_MS)
        throw new HoldfastError("partition-unavailable", { partition: partitions.placement.partition });
      await engine.delay(POLL_MS);
    }
    const copies: RemoteInvocation[] = [];
    let bytes = 0;
    for (const first of ids) {
      if (bytes >= PAGE_BYTES) break;
      for (let id: string | undefined = first; id !== undefined;) {
        const copy = copyOf(tables, id, detail);
        copies.push(copy);
        bytes += copy.bytes;
        id = copy.row && latestRestartId(copy.row);
      }
    }
    await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
    return copies;
  });
}

/** The result must not share mutable data with the tables, because it is serialized later. */
function copyOf(tables: Tables, id: string, detail: RemoteReadLevel): RemoteInvocation {
  const alias = detail === "status" ? tables.partitions.aliases.get(idAliasKey(id)) : undefined;
  const known = tables.invocations.get(alias ?? id);
  const status = known?.status ?? "completed";
  if (known === undefined || detail === "status") return { id, status, bytes: ROW_BYTES };
  const row = { ...known, tail: [], open: new Map(), waiters: [], events: [...known.events] };
  if (detail === "rows") return { id, status, row, bytes: ROW_BYTES };
  const own = known.target.kind === "plain" ? undefined : tables.objects.get(toObjectRowKey(known.target));
  const object = own && {
    ...own,
    state: new Map(own.state),
    promises: new Map(),
    listRows: objectLists(tables, own),
  };
  let bytes = ROW_BYTES + known.journalBytes;
  for (const { length } of object?.state.values() ?? []) bytes += length;
  return { id, status, row, journal: tables.journal(known), object, bytes };
}
