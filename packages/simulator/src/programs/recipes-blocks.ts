/** Recipes for nodes that contain other nodes: branches, loops and blocks. */

import type { ProgramBuilder, Recipe, NodeContext } from "./program-builder.ts";
import type { BranchesNode, Node } from "./program.ts";
import { caughtIf } from "./recipes-leaves.ts";

const BRANCHES_MAX = 4;

function branches(join: BranchesNode["join"]): Recipe {
  return {
    family: "blocks",
    nests: true,
    make: (builder, around) =>
      caughtIf(true, builder, { kind: "branches", join, branches: drawBranches(builder, around) }),
  };
}

function drawBranches(builder: ProgramBuilder, around: NodeContext): Node[][] {
  const count = builder.random.between(2, BRANCHES_MAX);
  const drawn = Array.from({ length: count }, () => builder.block(around, { isParallel: true }));
  return drawn.filter((body, index) => index === 0 || body.length > 0);
}

export const blockRecipes: readonly Recipe[] = [
  branches("all"),
  branches("race"),
  branches("any"),
  branches("all-settled"),
  // A `Promise.any` whose branches all fail terminally produces a terminal outcome for the handler.
  {
    family: "blocks",
    make: (builder) => {
      const refused: Node = { kind: "run", plan: "terminal", times: 1, ms: 1 };
      const exhausted: Node = { kind: "run", plan: "exhausted", times: 2, ms: 1 };
      return caughtIf(true, builder, { kind: "branches", join: "any", branches: [[refused], [exhausted]] });
    },
  },
  {
    family: "blocks",
    nests: true,
    make: (builder, around) => ({
      kind: "overlap",
      first: builder.node({ ...around, isParallel: true, depth: around.depth + 1 }),
      meanwhile: builder.block(around, { isParallel: true }),
    }),
  },
  {
    family: "blocks",
    nests: true,
    make: (builder, around) => ({
      kind: "loop",
      times: builder.random.between(2, 3),
      body: builder.block(around, { depth: around.depth + 1 }),
    }),
  },
  {
    family: "blocks",
    nests: true,
    make: (builder, around) => ({
      kind: "try",
      body: [...builder.block(around), ...failing(builder)],
      rescue: builder.block(around),
    }),
  },
  {
    family: "blocks",
    nests: true,
    make: (builder, around) => ({
      kind: "try",
      body: [...builder.block(around), ...failing(builder)],
      ...(builder.random.chance(0.85) ? { rescue: builder.block(around) } : {}),
      always: builder.block(around),
    }),
  },
];

/** Ends half of the blocks with a failure, so that the catch path is exercised. */
function failing({ random }: ProgramBuilder): Node[] {
  return random.chance(0.5) ? [{ kind: "throw", error: "terminal", times: 1 }] : [];
}
