/** Seeded bugs in scopes and their concurrency limits. */

import type { Mutant } from "./mutant.ts";

const BUCKETS = "packages/engine/src/rules/limits/limit-buckets.ts";
const QUEUES = "packages/engine/src/rules/limits/limit-queues.ts";
const TURNS = "packages/engine/src/rules/dispatch/fair-scheduling.ts";

export const bucketMutants: readonly Mutant[] = [
  {
    name: "one-more-than-may-run",
    breaks: "A scope runs one more invocation than its rule allows.",
    file: BUCKETS,
    find: "(tables.buckets.get(bucket)?.running ?? 0) >= bucketConcurrency(",
    replace: "(tables.buckets.get(bucket)?.running ?? 0) > bucketConcurrency(",
  },
  {
    name: "limit-key-not-limited",
    breaks: "Only the limit of the scope is checked, not that of the limit key.",
    file: BUCKETS,
    find: "return buckets.every((bucket) => bucketAllowsStart(tables, bucket));",
    replace: "return buckets.slice(0, 2).every((bucket) => bucketAllowsStart(tables, bucket));",
  },
  {
    name: "room-given-to-nobody",
    breaks: "When an attempt ends, no waiting invocation gets its slot.",
    file: TURNS,
    find: "if (closed !== undefined) opened.push(closed);",
    replace: "",
  },
  {
    name: "room-taken-twice",
    breaks: "An attempt that immediately follows another takes a second slot, which is never released.",
    file: TURNS,
    find: "start(context, row, row.hasSlot ? [] : buckets);",
    replace: "start(context, row, buckets);",
  },
  {
    name: "newcomers-before-the-woken",
    breaks: "New invocations are scheduled before resuming ones, which other invocations may be waiting for.",
    file: QUEUES,
    find: "resuming[row.resumeStreak % 2] ?? resuming[0] ?? oldestNew",
    replace: "oldestNew ?? resuming[row.resumeStreak % 2] ?? resuming[0]",
  },
  {
    name: "turn-never-passes-on",
    breaks: "The round-robin stays on a limit key as long as one of its invocations is waiting.",
    file: QUEUES,
    find: "if (!waits || isTurnOver) row.turns.delete(turn);",
    replace: "if (!waits) row.turns.delete(turn);",
  },
  {
    name: "rule-lets-one-begin",
    breaks: "A rule change that frees several slots starts only one invocation.",
    file: TURNS,
    find: "of admissibleInvocations(tables, bucket, skips))",
    replace: "of admissibleInvocations(tables, bucket, skips).take(1))",
  },
  {
    name: "resume-in-one-record",
    breaks: "One record starts the whole queue of a service.",
    theme: "slices",
    file: TURNS,
    find: "else if (spendWorkBudget(context)) serveHandlerQueue(",
    replace: "else if (true) serveHandlerQueue(",
  },
  {
    name: "sweep-ends-after-one-slice",
    breaks: "A rule change reaches only the queues that fit into its first slice.",
    theme: "slices",
    file: "packages/engine/src/rules/dispatch/limit-bucket-sweeps.ts",
    find: 'scheduleWorkSlice(context, "limit-sweep", top);',
    replace: "row.sweep = undefined;",
  },
  {
    name: "place-in-a-bucket-kept",
    breaks: "An invocation that is killed while it waits for a slot stays in the queue and is scheduled.",
    file: TURNS,
    find: "if (!row.hasSlot && !isQueued) return;",
    replace: "if (!row.hasSlot) return;",
  },
];
