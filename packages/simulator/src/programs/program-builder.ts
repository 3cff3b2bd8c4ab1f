/** The state of program generation: the remaining node budget, and which nodes are allowed where. */

import type { Random } from "../random.ts";
import { THING_KEYS, type Node, type Program, type Target } from "./program.ts";

export type ProgramOptions = {
  /** The maximum number of nodes, including those of callees. Defaults to 60. */
  readonly nodesMax?: number;
  /** The maximum nesting depth of calls, branches and blocks. Defaults to 4. */
  readonly depthMax?: number;
  /** Whether handlers may pause themselves, in which case an operator must resume them. Defaults to true. */
  readonly pauses?: boolean;
  /** Whether replays may diverge from the journal. Defaults to false. */
  readonly unstable?: boolean;
  /** The maximum duration of a step. Keep it below the timeout after which attempts are aborted. Defaults to 4 minutes. */
  readonly stepMsMax?: number;
  /** The maximum size of a result, in characters. Defaults to 100,000. */
  readonly resultSizeMax?: number;
};

/** The context of a node, which determines the features that it may use. */
export type NodeContext = {
  readonly handler: "plain" | "exclusive" | "shared" | "run" | "aside";
  /** The index of the first key in `THING_KEYS` whose lock the node may wait for. Locks are acquired in order. */
  readonly firstLock: number;
  /** True if another part of the same invocation runs concurrently. */
  readonly isParallel: boolean;
  readonly depth: number;
};

/** Groups of recipes that are disabled or favored together. */
export const FAMILIES = [
  "steps",
  "sleeps",
  "calls",
  "sends",
  "awakeables",
  "signals",
  "promises",
  "state",
  "reads",
  "blocks",
  "failures",
] as const;
export type Family = (typeof FAMILIES)[number];

export type Recipe = {
  readonly family: Family;
  /** Returns true if the node is allowed in this context. By default it is allowed anywhere. */
  readonly fits?: (around: NodeContext, options: Required<ProgramOptions>) => boolean;
  /** Whether the node contains other nodes. */
  readonly nests?: boolean;
  readonly make: (builder: ProgramBuilder, around: NodeContext) => Node;
};

export class ProgramBuilder {
  readonly random: Random;
  readonly options: Required<ProgramOptions>;
  /** The remaining node budget. */
  #left: number;
  readonly #recipes: readonly Recipe[];
  readonly #weights: ReadonlyMap<Family, number>;

  constructor(random: Random, options: Required<ProgramOptions>, recipes: readonly Recipe[]) {
    this.random = random;
    this.options = options;
    this.#left = random.between(Math.ceil(options.nodesMax / 2), options.nodesMax);
    this.#weights = drawWeights(random);
    this.#recipes = recipes.filter(({ family }) => this.#weight(family) > 0);
  }

  /** Generates a sequence of at most `length` nodes for this context. Returns fewer if the budget runs out. */
  body(length: number, around: NodeContext): Node[] {
    const nodes: Node[] = [];
    while (nodes.length < length && this.#left > 0) nodes.push(this.node(around));
    return nodes;
  }

  node(around: NodeContext): Node {
    this.#left -= 1;
    const fitting = this.#recipes.filter((recipe) => this.#fits(recipe, around));
    const total = fitting.reduce((sum, { family }) => sum + this.#weight(family), 0);
    let drawn = total === 0 ? 0 : this.random.below(total);
    for (const { family, make } of fitting) {
      drawn -= this.#weight(family);
      if (drawn < 0) return make(this, around);
    }
    // None of the recipes chosen for this program is allowed here.
    return { kind: "read", what: "log" };
  }

  /** Generates up to four nodes for a nested block or branch. */
  block(around: NodeContext, changes: Partial<NodeContext> = {}): Node[] {
    return this.body(this.random.between(1, 4), { ...around, ...changes, depth: around.depth + 1 });
  }

  /** Generates the program of a callee. `firstLock` is the first lock that the callee may wait for. */
  program(target: Target, firstLock: number, depth: number): Program {
    return {
      target,
      body: this.body(this.random.between(1, 4), handlerContext(target, firstLock, depth + 1)),
    };
  }

  #fits({ fits, nests }: Recipe, around: NodeContext): boolean {
    if (nests === true && (around.depth >= this.options.depthMax || this.#left < 1)) return false;
    return fits === undefined || fits(around, this.options);
  }

  #weight(family: Family): number {
    return this.#weights.get(family) ?? 0;
  }
}

/**
 * Returns the context of a handler that is called with this target. An exclusive handler already holds its own lock, so it
 * may wait only for later locks.
 */
export function handlerContext(target: Target, firstLock: number, depth: number): NodeContext {
  const common = { isParallel: false, depth };
  switch (target.service) {
    case "plain":
      return { ...common, handler: "plain", firstLock };
    case "flow":
      return { ...common, handler: target.handler, firstLock };
    case "thing": {
      if (target.handler === "look") return { ...common, handler: "shared", firstLock };
      const lock = THING_KEYS.findIndex((key) => key === target.key);
      return { ...common, handler: "exclusive", firstLock: Math.max(firstLock, lock + 1) };
    }
  }
}

/**
 * `NARROW` is the fraction of programs that use only one or two families. In all other programs, each family is enabled with
 * probability `USED`.
 */
const NARROW = 0.1;
const USED = 0.9;
const WEIGHT_MAX = 4;

/** Draws the family weights of one program. This is swarm testing: omitting some families makes the others more frequent. */
function drawWeights(random: Random): ReadonlyMap<Family, number> {
  const isNarrow = random.chance(NARROW);
  const chosen = isNarrow ? [random.pick(FAMILIES), random.pick(FAMILIES)] : FAMILIES;
  const weights = new Map<Family, number>();
  for (const family of chosen)
    if (isNarrow || random.chance(USED)) weights.set(family, random.between(1, WEIGHT_MAX));
  return weights;
}
