/** Seeded bugs in the backlog and the circuit breakers. */

import type { Mutant } from "./mutant.ts";

export const backlogMutants: readonly Mutant[] = [
  {
    name: "backlog-stops-after-one-slice",
    theme: "backlog",
    breaks: "The backlog keeps the key of a timer that has fired, so no further slice is scheduled.",
    file: "packages/engine/src/rules/dispatch/backlog-drain.ts",
    find: 'context.tables.editBacklog().timer = "";',
    replace: "",
  },
  {
    name: "backlog-keeps-reserved-start",
    theme: "backlog",
    breaks: "An invocation that leaves the backlog keeps its reserved start, which blocks a rate limit.",
    file: "packages/engine/src/rules/dispatch/backlog.ts",
    find: "reserveRateSlot(context, heldSlotBuckets(row), -1);",
    replace: "",
  },
];
