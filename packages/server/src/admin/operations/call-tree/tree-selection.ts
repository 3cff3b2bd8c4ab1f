/**
 * Selects the invocations of a call tree that fit in a response.
 *
 * The path from the root to the requested invocation is always selected. The other invocations are added breadth-first, in
 * rounds. In each round, a caller adds a share of its callees and then returns to the end of the queue, so a large fan-out
 * leaves room for its siblings and their callees.
 *
 * In a long chain, the callees of distant callers would use up the limit and the journal budget before the requested
 * invocation gets its turn. Distant callers therefore join the queue only when it is empty, nearest first.
 */

import { callOwner, type EngineAccess } from "../../../runtime/index.ts";
import { CalleeRanker } from "./callee-ranker.ts";
import { type Callee, type Callees, newCalleeBudget, READ_CALLEES } from "./callees.ts";
import type { TreeRow, TreeRows } from "./tree-rows.ts";

/** The largest share of the limit that one caller can take in one round. */
const ROUND_SHARE = 1 / 3;
/** The maximum number of callees that are looked up and turn out not to be retained. */
const MISSING_MAX = 2_000;
/** A caller is distant if it is more than this many levels above the requested invocation. */
const NEAR_LEVELS = 10;

export type CallTreeBranch = {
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

export class CallTreeSelector {
  readonly #engine: EngineAccess;
  readonly #rows: TreeRows;
  readonly #limit: number;
  readonly #ranker: CalleeRanker;
  readonly #selected = new Set<string>();
  readonly #queue: CallTreeBranch[] = [];
  #missingLeft = MISSING_MAX;
  #budget = newCalleeBudget();

  constructor(engine: EngineAccess, rows: TreeRows, limit: number) {
    this.#engine = engine;
    this.#rows = rows;
    this.#limit = limit;
    this.#ranker = new CalleeRanker(engine, rows);
  }

  /** `path` leads from a callee of `rootId` to the requested invocation. It must be shorter than the limit. */
  async select(rootId: string, path: readonly string[]): Promise<CallTreeBranch> {
    const root = this.#add(rootId);
    let caller = root;
    for (const id of path) caller = this.#add(id, caller);
    const distant = this.#queue.splice(0, Math.max(0, path.length - NEAR_LEVELS));
    const next = (): CallTreeBranch | undefined => this.#queue.shift() ?? distant.pop();
    for (let branch = next(); branch !== undefined; branch = next()) {
      const room = this.#limit - this.#selected.size;
      const share = Math.ceil(Math.min(this.#limit * ROUND_SHARE, room / (this.#queue.length + 1)));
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
    const { callees, budget } = await callOwner(this.#engine, branch.id, READ_CALLEES, request);
    this.#budget = budget;
    const { byId, isComplete } = callees;
    if (share > 0 && (byId.size > share || !isComplete)) await this.#ranker.rank(branch.id, byId, isComplete);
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
  async #belongsElsewhere(callee: TreeRow, branch: CallTreeBranch): Promise<boolean> {
    if (this.#selected.has(callee.id)) return true;
    const creator = callee.caller ?? branch.id;
    if (creator === branch.id || !this.#selected.has(creator)) return false;
    // Without its journal, the creator cannot list the callee.
    return ((await this.#rows.get(creator))?.journalLength ?? 0) > 0;
  }
}
