/** Seeded bugs in the slices of cancellations, kills and completions. */

import type { Mutant } from "./mutant.ts";

const ENGINE = "packages/engine/src/";

export const TREE_MUTANTS: readonly Mutant[] = [
  {
    name: "kill-skips-large-trees",
    breaks: "A kill that does not fit in one record leaves the callees running.",
    file: `${ENGINE}rules/kill-tree.ts`,
    find: "pushTasks(fold, stack, killTasks(fold.tables, row), { stopped: row.id });",
    replace: "",
    theme: "slices",
  },
  {
    name: "tasks-ignore-the-budget",
    breaks: "The second slice of a cancellation or kill visits all remaining callees.",
    file: `${ENGINE}rules/run-tasks.ts`,
    find: " && spend(fold)",
    replace: "",
    theme: "slices",
  },
];
