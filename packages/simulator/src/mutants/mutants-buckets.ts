/** Seeded bugs of scopes and the limits on how many of them run at once. */

import type { Mutant } from "./mutant.ts";

const BUCKETS = "packages/engine/src/rules/limit-buckets.ts";
const START = "packages/engine/src/rules/attempt-start.ts";

export const bucketMutants: readonly Mutant[] = [
  {
    name: "one-more-than-may-run",
    breaks: "One invocation more than the rule allows runs in a scope.",
    file: BUCKETS,
    find: "(tables.buckets.get(bucket)?.running ?? 0) < concurrencyIn(",
    replace: "(tables.buckets.get(bucket)?.running ?? 0) <= concurrencyIn(",
  },
  {
    name: "limit-key-not-limited",
    breaks: "Only the limit of the scope is checked, not that of the limit key.",
    file: BUCKETS,
    find: "return bucketsOf(target).every((bucket) => isOpen(tables, bucket));",
    replace: "return bucketsOf(target).slice(0, 2).every((bucket) => isOpen(tables, bucket));",
  },
  {
    name: "room-given-to-nobody",
    breaks: "When an attempt ends, no waiting invocation gets its slot.",
    file: START,
    find: "if (next !== undefined) startReady(fold, next);",
    replace: "",
  },
  {
    name: "room-taken-twice",
    breaks: "An attempt that follows another at once takes a second slot, which is never released.",
    file: START,
    find: "row.target.scope !== undefined && !row.hasSlot",
    replace: "row.target.scope !== undefined",
  },
  {
    name: "newcomers-before-the-woken",
    breaks: "Invocations that have not started go before those that have, which others may wait for.",
    file: BUCKETS,
    find: "begun.length > 0 ? [bucketInbox(bucket, true), begun]",
    replace: "fresh.length === 0 ? [bucketInbox(bucket, true), begun]",
  },
  {
    name: "turn-never-passes-on",
    breaks: "A limit key keeps its turn as long as one of its invocations waits.",
    file: BUCKETS,
    find: "known.turns.delete(turn);\n    if (hasOthers) known.turns.add(turn);",
    replace: "if (!hasOthers) known.turns.delete(turn);",
  },
  {
    name: "rule-lets-one-begin",
    breaks: "A rule that makes room for several invocations starts only one.",
    file: "packages/engine/src/records/change-limit-rules.ts",
    find: "of readyIn(tables, ROOT_BUCKET))",
    replace: "of readyIn(tables, ROOT_BUCKET).take(1))",
  },
  {
    name: "place-in-a-bucket-kept",
    breaks: "An invocation that is killed while it waits for a slot stays in the queue, and gets its turn.",
    file: "packages/engine/src/rules/completion.ts",
    find: 'if (row.status === "ready") leaveBucket(fold.tables, row);',
    replace: "",
  },
];
