/**
 * Decides whether a cycle across partitions is a deadlock, and which of its calls fails. The rules are those of the state machine's
 * own search: every open call and attach counts as awaited, and the wait that closed the cycle fails.
 */

import { isDeepStrictEqual } from "node:util";

import {
  deadlockFailure,
  isAwaitedHere,
  isUnackedRemoteCall,
  must,
  needsLock,
  usesHoldfastSdk,
  blockerIds,
  calleeWaitOf,
  isMarkedAsSent,
  type BreakDeadlockRecord,
  type Invocation,
  type Tables,
} from "@holdfast/engine";

import { WAIT_GRAPH_OPEN_OPS_MAX } from "./wait-graph.ts";

type CallEdge = Omit<BreakDeadlockRecord["wait"], "isCreated"> & {
  readonly since: number;
  readonly isCancelled: boolean;
};
export type WaitEdge = CallEdge | { readonly kind: "lock"; readonly caller: string; readonly target: string };

export type DeadlockMember = Pick<Invocation, "id" | "target" | "status"> & {
  readonly edges: readonly WaitEdge[];
  /** The targets of the edges. */
  readonly next: readonly string[];
  readonly usesHoldfastSdk: boolean;
  /** The invocation whose call has created this one. */
  readonly creator: string | undefined;
};

export function toDeadlockMember(tables: Tables, row: Readonly<Invocation>): DeadlockMember {
  const { id, target, status, source } = row;
  const edges = edgesOf(tables, row);
  const creator = source.kind === "invocation" && !isMarkedAsSent(row) ? source.id : undefined;
  return {
    id,
    target,
    status,
    edges,
    next: edges.map((edge) => edge.target),
    usesHoldfastSdk: usesHoldfastSdk(row),
    creator,
  };
}

function edgesOf(tables: Tables, row: Readonly<Invocation>): WaitEdge[] {
  const caller = row.id;
  if (needsLock(row)) return blockerIds(tables, row).map((target) => ({ kind: "lock", caller, target }));
  const edges: WaitEdge[] = [];
  for (const [completionId, operation] of row.open) {
    const { kind, detail: target, since } = operation;
    const isCancelled = operation.mode === "cancelled";
    if ((kind !== "call" && kind !== "attach") || isUnackedRemoteCall(operation)) continue;
    // A failed handler has abandoned its attaches, and the state machine probes its cancelled calls.
    if (calleeWaitOf(row) !== undefined && (kind === "attach" || isCancelled)) continue;
    if (edges.push({ kind, caller, completionId, target, since, isCancelled }) === WAIT_GRAPH_OPEN_OPS_MAX)
      break;
  }
  return edges;
}

/** Returns the edge from each member to the next. Of parallel edges, it prefers one that is not cancelled. */
export function deadlockEdges(cycle: readonly DeadlockMember[]): WaitEdge[] {
  return cycle.map(({ edges }, at) => {
    const parallel = edges.filter(({ target }) => target === cycle[(at + 1) % cycle.length]?.id);
    return must(
      parallel.find((edge) => edge.kind === "lock" || !edge.isCancelled) ?? parallel[0],
      "edge of a cycle",
    );
  });
}

/**
 * Returns true if this partition's ends of an edge still exist. An edge that has ended never returns. If all edges of a cycle pass
 * this check after all of them were read, they have therefore existed at the same time.
 */
export function isWaitEdgeCurrent(tables: Tables, edge: WaitEdge): boolean {
  const isLocal = (id: string): boolean => tables.partitions.remoteOwnerOf(id) === undefined;
  // The caller's end outlives the target's while a result is in transit.
  if (edge.kind !== "lock" && isLocal(edge.target) && !isAwaitedHere(tables, edge)) return false;
  if (!isLocal(edge.caller)) return true;
  const row = tables.invocations.get(edge.caller);
  return (
    row !== undefined &&
    edgesOf(tables, row).some((each) => each.target === edge.target && isDeepStrictEqual(each, edge))
  );
}

/** Returns the record that breaks a cycle. Clock skew can change which call fails, but not whether one does. */
export function breakDeadlockRecord(
  cycle: readonly DeadlockMember[],
  settings: Tables["settings"],
): BreakDeadlockRecord {
  const members = new Map(cycle.map((member) => [member.id, member]));
  const calls = deadlockEdges(cycle).filter((edge) => edge.kind !== "lock");
  const targetOf = ({ target }: CallEdge): DeadlockMember => must(members.get(target), "member of a cycle");
  const isCreated = (edge: CallEdge): boolean =>
    edge.kind === "call" && targetOf(edge).creator === edge.caller;
  // A new callee can close a cycle only by waiting for a lock.
  const canClose = (edge: CallEdge): number => Number(!isCreated(edge) || needsLock(targetOf(edge)));
  const closing = must(
    calls.toSorted((a, b) => canClose(b) - canClose(a) || b.since - a.since)[0],
    "call of a cycle",
  );
  const victim = rotate(calls, calls.indexOf(closing) + 1).find(({ isCancelled }) => isCancelled) ?? closing;
  const { kind, caller, completionId, target } = victim;
  const chain = rotate(cycle, cycle.indexOf(targetOf(victim))).map(({ id }) => id);
  return {
    kind: "break-deadlock",
    wait: { kind, caller, completionId, target, isCreated: isCreated(victim) },
    next: must(chain[1], "second member of a cycle"),
    ...(!victim.isCancelled && { failure: deadlockFailure(members, chain, kind, settings) }),
  };
}

function rotate<Item>(items: readonly Item[], first: number): Item[] {
  return [...items.slice(first), ...items.slice(0, first)];
}
