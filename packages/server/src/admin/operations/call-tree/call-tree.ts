/** Builds the tree of the callers and callees of an invocation. */

import { deriveWaitReason, type Invocation } from "@holdfast/engine";
import {
  countNoun,
  HoldfastError,
  truncateText,
  type CallTree,
  type CallTreeNode,
  type WaitReasonInfo,
} from "@holdfast/protocol";

import { toIso, truncateForList } from "../../../base/index.ts";
import {
  callOwners,
  type EngineAccess,
  type Procedure,
  targetText,
  type WaitContext,
  waitReason,
} from "../../../runtime/index.ts";
import { endedBy, timeField, restartedAs, waitContextOf } from "../invocations/invocation-view.ts";
import { failureMessage, TreeRows } from "./tree-rows.ts";
import { CallTreeSelector, type CallTreeBranch } from "./tree-selection.ts";

/** The maximum number of callers above the requested invocation. They also take at most half of the nodes. */
const CALLERS_MAX = 100;
const FAILURE_LENGTH_MAX = 200;
/** An invocation with more open operations gets a short reason, because the usual text describes all of them first. */
const DESCRIBED_WAITS_MAX = 100;

type NodePosition = Pick<CallTreeNode, "parent" | "depth" | "via"> & { readonly branch: CallTreeBranch };

/** Returns up to `limit` nodes around an invocation. With `isRoot`, its callers are omitted. */
export async function callTree(
  engine: EngineAccess,
  requested: string,
  isRoot: boolean,
  limit: number,
): Promise<CallTree> {
  const rows = new TreeRows(engine);
  const { root, path, caller } = await followCallers(
    rows,
    requested,
    isRoot ? 0 : Math.min(CALLERS_MAX, limit >> 1),
  );
  const nodes = await nodesOf(
    engine,
    depthFirst({ branch: await new CallTreeSelector(engine, rows, limit).select(root, path), depth: 0 }),
  );
  if (nodes.length === 0) throw new HoldfastError("invocation-not-found", { invocationId: root });
  const isTruncated =
    (!isRoot && caller?.isRetained === true) ||
    nodes.some((node) => node.moreChildren !== undefined || node.hasUncountedChildren === true);
  return { root, ...(caller === undefined ? {} : { caller }), nodes, isTruncated };
}

/** Follows up to `callersMax` callers. `path` leads from a callee of the root to the requested invocation. */
async function followCallers(
  rows: TreeRows,
  requested: string,
  callersMax: number,
): Promise<Pick<CallTree, "root" | "caller"> & { readonly path: readonly string[] }> {
  const path: string[] = [];
  for (let row = (await rows.get(requested)) ?? { id: requested, caller: undefined }; ;) {
    const id: string | undefined = row.caller;
    // Ids that are derived from idempotency keys are reused after a purge, so callers can form a cycle.
    if (id === undefined || id === row.id || path.includes(id)) return { root: row.id, path };
    const caller = await rows.get(id);
    if (caller === undefined || path.length === callersMax)
      return { root: row.id, path, caller: { id, isRetained: caller !== undefined } };
    path.unshift(row.id);
    row = caller;
  }
}

function depthFirst(root: NodePosition): readonly NodePosition[] {
  const all: NodePosition[] = [];
  const ahead = [root];
  for (let placed = ahead.pop(); placed !== undefined; placed = ahead.pop()) {
    all.push(placed);
    const { id: parent, children, callees } = placed.branch;
    const orderOf = ({ id }: CallTreeBranch): number =>
      Math.min(callees?.byId.get(id)?.order ?? Infinity, Number.MAX_VALUE);
    for (const branch of children.toSorted((a, b) => orderOf(a) - orderOf(b)).reverse()) {
      const via = callees?.byId.get(branch.id)?.via;
      ahead.push({ branch, parent, depth: placed.depth + 1, ...(via === undefined ? {} : { via }) });
    }
  }
  return all;
}

/** Omits an invocation that has been removed since it was selected, together with its callees. */
async function nodesOf(engine: EngineAccess, all: readonly NodePosition[]): Promise<readonly CallTreeNode[]> {
  const found = await callOwners(
    engine,
    all.map(({ branch }) => branch.id),
    READ_TREE_NODES,
    {},
  );
  const nodes = new Map<string, CallTreeNode>();
  for (const { branch, ...place } of all) {
    const fields = found.get(branch.id);
    if (fields === undefined || (place.parent !== undefined && !nodes.has(place.parent))) continue;
    nodes.set(branch.id, { ...fields, ...place, ...omittedChildren(branch) });
  }
  return [...nodes.values()];
}

type NodeFields = Omit<CallTreeNode, "depth">;

export const READ_TREE_NODES: Procedure<
  { readonly ids: readonly string[] },
  ReadonlyMap<string, NodeFields>
> = {
  name: "admin.tree-nodes",
  async run(engine, { ids }) {
    const { invocations } = engine.tables;
    const statuses: Array<{ readonly id: string; readonly status: string }> = [];
    for (const id of ids) {
      await engine.pause();
      // Running invocations are always in memory.
      statuses.push({ id, status: invocations.peek(id)?.status ?? "" });
    }
    const context = await waitContextOf(engine, statuses);
    const nodes = new Map<string, NodeFields>();
    for (const id of ids) {
      await engine.pause();
      const row = invocations.get(id);
      if (row !== undefined) nodes.set(id, invocationFields(context, row));
    }
    return nodes;
  },
};

function invocationFields(context: WaitContext, row: Readonly<Invocation>): NodeFields {
  const { target, result } = row;
  const reason = shortReason(context, row);
  const failure = failureMessage(row);
  return {
    id: row.id,
    target: targetText(target),
    service: target.service,
    handler: target.handler,
    ...(target.kind === "plain" ? {} : { key: truncateForList(target.key) }),
    status: row.status,
    ...(result === undefined ? {} : { result: result.kind === "failure" ? "failure" : "success" }),
    ...endedBy(row),
    ...(reason === undefined ? {} : { reason }),
    retryCount: row.retryCount,
    createdAt: toIso(row.createdAt),
    ...timeField("scheduledAt", row.scheduledAt),
    ...timeField("startedAt", row.startedAt),
    ...timeField("completedAt", row.completedAt),
    ...(failure === undefined ? {} : { failure: truncateText(failure, FAILURE_LENGTH_MAX) }),
    ...restartedAs(row),
    ...(row.journalLength === 0 ? { journalKept: false } : {}),
  };
}

function shortReason(context: WaitContext, row: Readonly<Invocation>): WaitReasonInfo | undefined {
  if (row.open.size <= DESCRIBED_WAITS_MAX || row.status === "paused") return waitReason(context, row);
  const kind = deriveWaitReason(row, context.awaited.get(row.id));
  return kind === "" ? undefined : { kind, text: `has ${countNoun(row.open.size, "open operation")}` };
}

function omittedChildren({
  callees,
  children,
  waiting,
  notRetained,
  shared,
}: CallTreeBranch): Partial<CallTreeNode> {
  const more = Math.max(waiting.length, (callees?.count ?? 0) - children.length - notRetained - shared);
  return {
    ...(more === 0 ? {} : { moreChildren: more }),
    ...(callees?.isComplete === true ? {} : { hasUncountedChildren: true }),
    ...(notRetained === 0 ? {} : { notRetained }),
    ...(shared === 0 ? {} : { sharedChildren: shared }),
  };
}
