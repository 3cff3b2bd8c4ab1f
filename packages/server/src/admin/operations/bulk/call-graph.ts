/** The relations between invocations that the plan of a bulk action depends on. */

import {
  isAbortedRestart,
  latestRestartId,
  eventsAfterOf,
  unconfirmedRequestsOf,
  type Tables,
  usesRestateSdk,
  firstOfRestarts,
  toObjectRowKey,
  type RepairExclusion,
  overtakingStop,
} from "@holdfast/engine";
import type { InvocationAction } from "@holdfast/protocol";

import { rpcToOwner, rpcToOwners, type EngineAccess, type Rpc } from "../../../runtime/index.ts";
import { runYielding } from "../journal/cooperative-work.ts";
import {
  OneWaySendIndex,
  findRestartExclusion,
  type ExclusionSearch,
  type ExclusionSearchResult,
} from "../restart/bulk-exclusions.ts";
import { type StaleStateRestart, outdatedRestartOf } from "../restart/outdated-restart.ts";

export type CallGraphNode = {
  readonly createdAt: number;
  /**
   * The time at which the first original was due, and its acceptance number. Like the next three fields, it is absent in nodes
   * from older servers.
   */
  readonly order?: readonly [dueAt: number, number: number];
  /** The key of the object whose lock the invocation needs. */
  readonly lock?: string | undefined;
  /** For a failure handler, the invocation that failed. */
  readonly failed?: string | undefined;
  readonly isOvertaken?: boolean;
  readonly isRun: boolean;
  readonly hasIdempotencyKey: boolean;
  /** The callers that are waiting for the result. */
  readonly callers: readonly string[];
  /** The invocation that called or sent this one. */
  readonly source: string | undefined;
  /** Like `source`, but for a restart, it is the source of the original invocation. */
  readonly firstSource: string | undefined;
  /** The newest invocation that replaced this one in a restart. */
  readonly restart: string | undefined;
  /** Set if that restart did not run, because its state had changed. */
  readonly outdatedRestart: StaleStateRestart | undefined;
  /** For an aborted restart: the invocation that is restarted in its place, and that invocation's newest restart. */
  readonly original: { readonly id: string; readonly restart: string | undefined } | undefined;
  /** True if a kill also reaches the invocations that this one has sent, as it does with Restate's SDKs. */
  readonly killsSends: boolean;
  /** True if the invocation has completed and knows the ids of all its sends. Absent in nodes from older servers. */
  readonly hasFinalSends?: boolean;
};

export type BulkCallGraph = {
  node(id: string): CallGraphNode | undefined;
  hasSent(sender: string, id: string): boolean;
  /** Returns the reason if the invocation needs no repair. */
  skipReason(id: string): string | undefined;
};

export type IgnoredExclusions = "all" | ReadonlyArray<RepairExclusion["kind"]>;

export type CallGraphOptions = {
  readonly engine: EngineAccess;
  readonly action: InvocationAction;
  /** For "restart": the exclusions that do not apply. */
  readonly ignored: IgnoredExclusions;
  readonly keepsEarlierFailures?: boolean;
  /** For "restart": a restarted invocation does not repeat its earlier sends. */
  readonly keepsSends: boolean;
  readonly cache?: SendsCache | undefined;
};

/** The final sends of each sender. `size` counts the ids, and the next write empties a cache that exceeds the limit. */
export type SendsCache = { readonly sends: Map<string, ReadonlySet<string>>; size: number };
const CACHED_IDS_MAX = 100_000;

type Ids = { readonly ids: readonly string[] };

/** The number of invocations that are read with one request. */
const BATCH = 200;

function nodeOf(tables: Tables, id: string): CallGraphNode | undefined {
  const { invocations } = tables;
  const row = invocations.get(id);
  if (row === undefined) return undefined;
  const first = firstOfRestarts(tables, row);
  const original = isAbortedRestart(row) ? invocations.get(row.source.id) : undefined;
  return {
    createdAt: row.createdAt,
    // Without an acceptance number, the position of the starting event is the best available order.
    order: [
      Math.max(first.createdAt, first.scheduledAt),
      first.acceptanceNumber || (eventsAfterOf(first) ?? 0),
    ],
    lock: row.target.kind === "exclusive" ? toObjectRowKey(row.target) : undefined,
    failed: first.source.kind === "failure" ? first.source.id : undefined,
    isOvertaken: overtakingStop(tables, row) !== undefined,
    isRun: row.target.kind === "run",
    hasIdempotencyKey: row.idempotencyKey !== undefined,
    callers: row.waiters.filter(({ kind }) => kind === "call").map((waiter) => waiter.id),
    source: row.source.kind === "invocation" ? row.source.id : undefined,
    firstSource: first.source.kind === "invocation" ? first.source.id : undefined,
    restart: latestRestartId(row),
    outdatedRestart: outdatedRestartOf(row),
    original: original && { id: original.id, restart: latestRestartId(original) },
    killsSends: row.status !== "completed" && usesRestateSdk(row),
    hasFinalSends: row.status === "completed" && unconfirmedRequestsOf(row) === undefined,
  };
}

export const CALL_GRAPH_RPC: Rpc<Ids, ReadonlyMap<string, CallGraphNode | undefined>> = {
  name: "admin.call-nodes",
  async run(engine, { ids }) {
    const nodes = new Map<string, CallGraphNode | undefined>();
    for (const id of ids) {
      await engine.pause("urgent");
      nodes.set(id, nodeOf(engine.tables, id));
    }
    return nodes;
  },
};

export const READ_SENDS_RPC: Rpc<Ids, ReadonlyMap<string, ReadonlySet<string>>> = {
  name: "admin.sent",
  async run(engine, { ids }) {
    const sends = new OneWaySendIndex(engine.tables);
    const sent = new Map<string, ReadonlySet<string>>();
    for (const id of ids) {
      await engine.pause("urgent");
      sent.set(id, await runYielding(engine, () => sends.of(id)));
    }
    return sent;
  },
};

export const FIND_RESTART_EXCLUSION_RPC: Rpc<ExclusionSearch, ExclusionSearchResult> = {
  name: "admin.called-off",
  run: async (engine, search) => runYielding(engine, () => findRestartExclusion(engine.tables, search)),
};

/** Copies the invocations and their upstream callers from their partitions, if the action or `needsNodes` requires them. */
export async function loadCallGraph(
  ids: ReadonlySet<string>,
  options: CallGraphOptions,
  needsNodes = false,
): Promise<BulkCallGraph> {
  const { engine, action, keepsSends, cache } = options;
  const isRestart = action === "restart";
  const nodes = new Map<string, CallGraphNode | undefined>();
  const senders = new Set<string>();
  const queue = new Set(needsNodes || isRestart || action === "cancel" || action === "kill" ? ids : []);
  await inBatches(queue, async (batch) => {
    for (const [id, node] of await rpcToOwners(engine, batch, CALL_GRAPH_RPC, {})) {
      nodes.set(id, node);
      if (node === undefined) continue;
      for (const above of [...node.callers, node.source, node.firstSource, node.failed])
        if (above !== undefined) queue.add(above);
      if (isRestart && keepsSends && node.firstSource !== undefined) senders.add(node.firstSource);
    }
  });
  const sent = new Map([...senders].map((id) => [id, cache?.sends.get(id)]));
  await inBatches(new Set([...senders].filter((id) => sent.get(id) === undefined)), async (batch) => {
    for (const [id, sends] of await rpcToOwners(engine, batch, READ_SENDS_RPC, {})) {
      sent.set(id, sends);
      if (cache === undefined || nodes.get(id)?.hasFinalSends !== true) continue;
      if (cache.size > CACHED_IDS_MAX) Object.assign(cache, { sends: new Map(), size: 0 });
      cache.sends.set(id, sends);
      cache.size += 1 + sends.size;
    }
  });
  const reasons = await findSkipReasons(isRestart ? ids : new Set(), options);
  return {
    node: (id) => nodes.get(id),
    hasSent: (sender, id) => sent.get(sender)?.has(id) === true,
    skipReason: (id) => reasons.get(id),
  };
}

/**
 * A restart from the failed step restarts its own callees. A caller that restarts from the beginning only joins the newest run of a
 * workflow, so that workflow is restarted too, although the caller has received its failure.
 */
async function findSkipReasons(
  ids: ReadonlySet<string>,
  { engine, ignored, keepsSends, keepsEarlierFailures = false }: CallGraphOptions,
): Promise<ReadonlyMap<string, string>> {
  const reasons = new Map<string, string>();
  if (ignored === "all") return reasons;
  const needed = new Set<string>();
  for (const id of ids) {
    await engine.pause("urgent");
    const seen = new Set([id]);
    const workflows: Array<readonly string[]> = [];
    for (const from of seen) {
      const found = await rpcToOwner(engine, from, FIND_RESTART_EXCLUSION_RPC, {
        id,
        from,
        ignored,
        keepsEarlierFailures,
      });
      if (found.reason !== undefined) {
        reasons.set(id, found.reason);
        break;
      }
      for (const callee of found.remote) seen.add(callee);
      workflows.push(found.workflows ?? []);
    }
    if (!keepsSends && !reasons.has(id)) for (const workflow of workflows.flat()) needed.add(workflow);
  }
  for (const workflow of needed) reasons.delete(workflow);
  return reasons;
}

/** `read` may add to `ids`. */
async function inBatches(
  ids: ReadonlySet<string>,
  read: (batch: readonly string[]) => Promise<void>,
): Promise<void> {
  let batch: string[] = [];
  let seen = 0;
  for (const id of ids) {
    batch.push(id);
    if (++seen < ids.size && batch.length < BATCH) continue;
    await read(batch);
    batch = [];
  }
}
