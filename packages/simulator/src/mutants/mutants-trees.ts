/** Seeded bugs in the slices of cancellations, kills and completions. */

import type { Mutant } from "./mutant.ts";

const ENGINE = "packages/engine/src/";

export const TREE_MUTANTS: readonly Mutant[] = [
  {
    name: "kill-skips-large-trees",
    breaks: "A kill that does not fit in one record leaves the callees running.",
    file: `${ENGINE}rules/lifecycle/kill-tree.ts`,
    find: "pushTasks(context, stack, killPropagationTasks(context.tables, row), { stopped: row.id });",
    replace: "",
    theme: "slices",
  },
  {
    name: "tasks-ignore-the-budget",
    breaks: "The second slice of a cancellation or kill visits all remaining callees.",
    file: `${ENGINE}rules/lifecycle/run-deferred-tasks.ts`,
    find: " && spendWorkBudget(context)",
    replace: "",
    theme: "slices",
  },
  {
    name: "failed-caller-does-not-wait",
    breaks: "A failed handler runs its undo steps after the first of its callees has ended.",
    file: `${ENGINE}rules/calls/callee-wait-state.ts`,
    find: "return calls === 1;",
    replace: "return calls > 0;",
    theme: "callees",
  },
  {
    name: "shared-callee-cancelled",
    breaks: "The failure of one caller cancels a callee for which another caller is waiting.",
    file: `${ENGINE}rules/calls/call-cancellation-modes.ts`,
    find: "isOther(waiter) && ",
    replace: "false && ",
    theme: "callees",
  },
  {
    name: "cleanup-call-cancelled",
    breaks: "A cancellation interrupts the callee of a cleanup call.",
    file: `${ENGINE}rules/calls/call-cancellation-modes.ts`,
    find: "command.isCleanup === true ?",
    replace: "false ?",
    theme: "callees",
  },
  {
    name: "probe-releases-nothing",
    breaks: "A failed caller waits forever for a remote callee that needs its key.",
    file: `${ENGINE}rules/lifecycle/deadlock-probe.ts`,
    find: "detachCancelledCall(context, call);",
    replace: "return;",
    theme: "remote-callees",
  },
];
