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
import type { InvocationConditions, SlowCallQuery } from "@holdfast/storage";

import { toIso, truncateForList } from "../../../base/index.ts";
import {
  callAllPartitions,
  type EngineAccess,
  type Rpc,
  rpcToOwner,
  rpcToOwners,
  targetText,
  type WaitContext,
  waitReason,
} from "../../../runtime/index.ts";
import {
  endedByField,
  optionalTime,
  restartedAsField,
  loadWaitContext,
} from "../invocations/invocation-view.ts";
import {
  type Callee,
  type Callees,
  READ_CALLEES_RPC,
  CALLEE_READ_BUDGET,
  CallTreeReader,
  type CallTreeRow,
  callFailureMessage,
} from "./callees.ts";

/** The maximum number of callers above the requested invocation. They also take at most half of the nodes. */
const CALLERS_MAX = 100;
const FAILURE_LENGTH_MAX = 200;
/** An invocation with more open operations gets a short reason, because the usual text describes all of them first. */
const DESCRIBED_WAITS_MAX = 100;

type NodePosition = Pick<CallTreeNode, "parent" | "depth" | "via"> & { readonly branch: CallTreeBranch };

/** Returns up to `limit` nodes around an invocation. With `isRoot`, its callers are omitted. */
export async function buildCallTree(
  engine: EngineAccess,
  requested: string,
  isRoot: boolean,
  limit: number,
): Promise<CallTree> {
  const rows = new CallTreeReader(engine);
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
  rows: CallTreeReader,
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
  for (let position = ahead.pop(); position !== undefined; position = ahead.pop()) {
    all.push(position);
    const { id: parent, children, callees } = position.branch;
    const orderOf = ({ id }: CallTreeBranch): number =>
      Math.min(callees?.byId.get(id)?.order ?? Infinity, Number.MAX_VALUE);
    for (const branch of children.toSorted((a, b) => orderOf(a) - orderOf(b)).reverse()) {
      const via = callees?.byId.get(branch.id)?.via;
      ahead.push({ branch, parent, depth: position.depth + 1, ...(via === undefined ? {} : { via }) });
    }
  }
  return all;
}

/** Omits an invocation that has been removed since it was selected, together with its callees. */
async function nodesOf(engine: EngineAccess, all: readonly NodePosition[]): Promise<readonly CallTreeNode[]> {
  const found = await rpcToOwners(
    engine,
    all.map(({ branch }) => branch.id),
    READ_CALL_TREE_NODES_RPC,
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

export const READ_CALL_TREE_NODES_RPC: Rpc<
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
    const context = await loadWaitContext(engine, statuses);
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
  const failure = callFailureMessage(row);
  return {
    id: row.id,
    target: targetText(target),
    service: target.service,
    handler: target.handler,
    ...(target.kind === "plain" ? {} : { key: truncateForList(target.key) }),
    status: row.status,
    ...(result === undefined ? {} : { result: result.kind === "failure" ? "failure" : "success" }),
    ...endedByField(row),
    ...(reason === undefined ? {} : { reason }),
    retryCount: row.retryCount,
    createdAt: toIso(row.createdAt),
    ...optionalTime("scheduledAt", row.scheduledAt),
    ...optionalTime("startedAt", row.startedAt),
    ...optionalTime("completedAt", row.completedAt),
    ...(failure === undefined ? {} : { failure: truncateText(failure, FAILURE_LENGTH_MAX) }),
    ...restartedAsField(row),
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

// Selects the invocations of a call tree that fit in a response.
//
// The path from the root to the requested invocation is always selected. The other invocations are added breadth-first, in
// rounds. In each round, a caller adds a share of its callees and then returns to the end of the queue, so a large fan-out
// leaves room for its siblings and their callees.
//
// In a long chain, the callees of distant callers would use up the limit and the journal budget before the requested
// invocation gets its turn. Distant callers therefore join the queue only when it is empty, nearest first.

/** The largest share of the limit that one caller can take in one round. */
const ROUND_SHARE = 1 / 3;
/** The maximum number of callees that are looked up and turn out not to be retained. */
const MISSING_MAX = 2_000;
/** A caller is distant if it is more than this many levels above the requested invocation. */
const NEAR_LEVELS = 10;

type CallTreeBranch = {
  readonly id: string;
  /** The selected callees, in no particular order. */
  readonly children: CallTreeBranch[];
  /** Undefined until the journal has been read. */
  callees?: Callees;
  /** The callees that have not been looked up yet, with the next one last. */
  waiting: Callee[];
  notRetained: number;
  shared: number;
};

class CallTreeSelector {
  readonly #engine: EngineAccess;
  readonly #rows: CallTreeReader;
  readonly #limit: number;
  readonly #selected = new Set<string>();
  readonly #queue: CallTreeBranch[] = [];
  #missingLeft = MISSING_MAX;
  #rowsLeft = ROWS_MAX;
  #handlersLeft = HANDLERS_MAX;
  #budget = { ...CALLEE_READ_BUDGET };

  constructor(engine: EngineAccess, rows: CallTreeReader, limit: number) {
    this.#engine = engine;
    this.#rows = rows;
    this.#limit = limit;
  }

  /** `path` leads from a callee of `rootId` to the requested invocation. It must be shorter than the limit. */
  async select(rootId: string, path: readonly string[]): Promise<CallTreeBranch> {
    const root = this.#add(rootId);
    let caller = root;
    for (const id of path) caller = this.#add(id, caller);
    const distant = this.#queue.splice(0, Math.max(0, path.length - NEAR_LEVELS));
    const next = (): CallTreeBranch | undefined => this.#queue.shift() ?? distant.pop();
    for (let branch = next(); branch !== undefined; branch = next()) {
      const capacity = this.#limit - this.#selected.size;
      const share = Math.ceil(Math.min(this.#limit * ROUND_SHARE, capacity / (this.#queue.length + 1)));
      // Read the journal even if there is no room, to count the callees that are left out.
      if (branch.callees === undefined) await this.#open(branch, share);
      await this.#addCallees(branch, share);
      if (branch.waiting.length > 0 && share > 0 && this.#missingLeft > 0) this.#queue.push(branch);
    }
    return root;
  }

  #add(id: string, caller?: CallTreeBranch): CallTreeBranch {
    const branch: CallTreeBranch = { id, children: [], waiting: [], notRetained: 0, shared: 0 };
    this.#selected.add(id);
    this.#queue.push(branch);
    caller?.children.push(branch);
    return branch;
  }

  async #open(branch: CallTreeBranch, share: number): Promise<void> {
    await this.#engine.pause();
    const request = { id: branch.id, openMax: this.#limit, budget: this.#budget };
    const { callees, budget } = await rpcToOwner(this.#engine, branch.id, READ_CALLEES_RPC, request);
    this.#budget = budget;
    const { byId, isComplete } = callees;
    if (share > 0 && (byId.size > share || !isComplete)) await this.#rank(branch.id, byId, isComplete);
    const onPath = branch.children[0]?.id;
    branch.callees = callees;
    branch.waiting = [...byId.values()]
      .filter(({ id }) => id !== onPath)
      .sort((a, b) => a.priority - b.priority)
      .reverse();
  }

  async #addCallees(branch: CallTreeBranch, share: number): Promise<void> {
    const end = branch.children.length + share;
    if (share > 0) await this.#rows.prefetch(branch.waiting.slice(-share).map(({ id }) => id));
    while (branch.children.length < end && this.#missingLeft > 0) {
      const callee = branch.waiting.pop();
      if (callee === undefined) return;
      const row = await this.#rows.get(callee.id);
      if (row === undefined) {
        branch.notRetained += 1;
        this.#missingLeft -= 1;
      } else if (await this.#belongsElsewhere(row, branch)) branch.shared += 1;
      else this.#add(callee.id, branch);
    }
  }

  /** A shared callee belongs to the caller that created it, so that it keeps its place when the tree grows. */
  async #belongsElsewhere(callee: CallTreeRow, branch: CallTreeBranch): Promise<boolean> {
    if (this.#selected.has(callee.id)) return true;
    const creator = callee.caller ?? branch.id;
    if (creator === branch.id || !this.#selected.has(creator)) return false;
    // Without its journal, the creator cannot list the callee.
    return ((await this.#rows.get(creator))?.journalLength ?? 0) > 0;
  }

  /** Corrects the priorities in `callees`. It may also add callees that the read part of the journal does not have. */
  async #rank(caller: string, callees: Map<string, Callee>, isComplete: boolean): Promise<void> {
    const isSmall = callees.size <= this.#rowsLeft;
    if (!isSmall || !isComplete) await this.#search(caller, callees);
    if (!isSmall) return;
    this.#rowsLeft -= callees.size;
    await this.#rows.prefetch(callees.keys());
    for (const callee of callees.values()) {
      const row = await this.#rows.get(callee.id);
      if (row !== undefined) callee.priority = row.priority;
    }
  }

  /** The store has no index of callers. It lists the invocations of a handler by status and time, which narrows them down. */
  async #search(caller: string, callees: Map<string, Callee>): Promise<void> {
    const row = await this.#rows.get(caller);
    if (row === undefined) return;
    const period = { createdAfter: row.createdAt - 1, createdBefore: row.modifiedAt + 1 };
    for (const handler of await this.#handlersOf([...callees.keys()])) {
      if (this.#handlersLeft-- <= 0) return;
      for (const conditions of SEARCHES) {
        const query = { ...handler, ...period, ...conditions, order: "oldest", limit: HITS_MAX } as const;
        const ids = (await callAllPartitions(this.#engine, SEARCH_CALLEES_RPC, query)).flat();
        await this.#rows.prefetch(ids);
        for (const id of ids) {
          const found = await this.#rows.get(id);
          if (found === undefined || !(callees.has(id) || found.caller === caller)) continue;
          const known = callees.get(id) ?? { id, order: Number.POSITIVE_INFINITY };
          callees.set(id, { ...known, priority: found.priority });
        }
      }
    }
  }

  /** Returns the handlers of the first, middle and last callee. Most fan-outs call a single handler. */
  async #handlersOf(ids: readonly string[]): Promise<Iterable<{ service: string; handler: string }>> {
    const handlers = new Map<string, { service: string; handler: string }>();
    for (const id of [ids.at(ids.length >> 1), ids.at(-1), ids.at(0)]) {
      const row = id === undefined ? undefined : await this.#rows.get(id);
      if (row === undefined) continue;
      const { service, handler } = row;
      handlers.set(`${service}/${handler}`, { service, handler });
    }
    return handlers.values();
  }
}

// Limits the search for the failed and in-flight callees of a large fan-out.

/** The number of callees whose rows are read. A fan-out that exceeds the remainder is searched in the store instead. */
const ROWS_MAX = 1_000;
/** The number of handlers whose invocations are searched, and the number of results of each search. */
const HANDLERS_MAX = 4;
const HITS_MAX = 50;
const SEARCHES: readonly InvocationConditions[] = [
  { result: "failure" },
  { status: ["backing-off", "paused"] },
  { status: ["running", "suspended", "queued", "ready", "scheduled"] },
];

export const SEARCH_CALLEES_RPC: Rpc<SlowCallQuery, readonly string[]> = {
  name: "admin.callee-search",
  run: async ({ store }, query) => (await store.searchInvocations(query)).map(({ id }) => id),
};
