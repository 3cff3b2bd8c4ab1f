/** Seeded bugs in rate limits, weighted shares, pauses and call options. */

import type { Mutant } from "./mutant.ts";

const RULES = "packages/engine/src/rules/";
const CHANGE = "packages/engine/src/records/change-limit-rules.ts";

const bugs: ReadonlyArray<Omit<Mutant, "theme">> = [
  {
    name: "rate-allows-one-more",
    breaks: "A rate limit allows one more start than its burst size.",
    file: `${RULES}limits/rate-limits.ts`,
    find: "(burst - 1 - promised) * periodMs",
    replace: "(burst - promised) * periodMs",
  },
  {
    name: "burst-after-a-pause",
    breaks: "A rate limit accumulates starts during a pause and allows all of them afterward.",
    file: `${RULES}limits/rate-limits.ts`,
    find: "at: number, least = 0)",
    replace: "at: number, least = -Infinity)",
  },
  {
    name: "pause-forgets-the-debt",
    breaks: "A short pause allows a second burst.",
    file: `${RULES}limits/rate-limits.ts`,
    find: "?? row.debt.rate;",
    replace: "?? { ...row.debt.rate, limit: 1e9 };",
  },
  {
    name: "late-timer-costs-starts",
    breaks: "Every late timer lowers the effective rate.",
    file: `${RULES}limits/rate-limits.ts`,
    find: "const LATE_MS_MAX = 100;",
    replace: "const LATE_MS_MAX = 0;",
  },
  {
    name: "retry-not-counted",
    breaks: "A retry that has kept its slot bypasses the rate limit.",
    file: `${RULES}limits/limit-buckets.ts`,
    find: "> 0 && isWithinRate(tables, bucket)",
    replace: "> 0",
  },
  {
    name: "retry-passes-a-pause",
    breaks: "A retry that has kept its slot bypasses a pause.",
    file: `${RULES}limits/limit-buckets.ts`,
    find: "bucketConcurrency(tables.limitRules, bucket) > 0 &&",
    replace: "",
  },
  {
    name: "slot-lost-by-a-cancel",
    breaks: "An invocation that is cancelled while it waits for its handler keeps the slot of its scope.",
    file: `${RULES}dispatch/fair-scheduling.ts`,
    find: "    releaseHeldSlots(context.tables, row, opened);\n  }\n  endQueueClaim",
    replace: "    row.hasSlot = false;\n  }\n  endQueueClaim",
  },
  {
    name: "starved-between-two-limits",
    breaks: "An invocation starves if its handler and its scope never have a free slot at the same time.",
    file: `${RULES}limits/limit-queues.ts`,
    find: "row.turns.has(OWN_QUEUE_TURN) ? [OWN_QUEUE_TURN] : row.turns;",
    replace: "row.turns;",
  },
  {
    name: "weight-ignored",
    breaks: "Every scope gets one start per round, regardless of its weight.",
    file: `${RULES}limits/limit-queues.ts`,
    find: "row.startsInTurn >= bucketWeight(tables.limitRules, bucket)",
    replace: "row.startsInTurn >= 1",
  },
  {
    name: "low-priority-starves",
    breaks: "Priority does not age, so a call waits as long as there are calls with a higher priority.",
    file: `${RULES}limits/limit-queues.ts`,
    find: "?? 0) * PRIORITY_HEAD_START_MS;",
    replace: "?? 0) * 1e12;",
  },
  {
    name: "leaving-costs-the-turn",
    breaks: "A scope whose queued calls keep being cancelled or replaced is never scheduled.",
    file: `${RULES}dispatch/fair-scheduling.ts`,
    find: '!context.tables.hasBehavior("leavingKeepsRoundRobinPosition") &&',
    replace: "",
  },
  {
    name: "retries-starve-new-calls",
    breaks: "A new call waits as long as retries and resumptions fill its queue.",
    file: `${RULES}limits/limit-queues.ts`,
    find: "row.resumeStreak >= CONSECUTIVE_RESUMES_MAX",
    replace: "false",
  },
  {
    name: "delay-defeats-debounce-max",
    breaks: "Delayed calls that keep arriving supersede each other beyond debounceMax, and none starts.",
    file: `${RULES}lifecycle/admission.ts`,
    find: 'isSeriesOver ? "" : group.debounced',
    replace: "group.debounced",
  },
  {
    name: "replacement-expires",
    breaks: "A call cancels the running singleton and then expires, so neither completes.",
    file: `${RULES}lifecycle/admission.ts`,
    find: "|| !mayExpire",
    replace: "",
  },
  {
    name: "expired-work-starts",
    breaks: "A call starts after it has expired, because its expiry timer fires late.",
    file: `${RULES}dispatch/fair-scheduling.ts`,
    find: "timerDueAt(extras.expiry) < at;",
    replace: "timerDueAt(extras.expiry) < 0;",
  },
  {
    name: "expiry-ends-what-runs",
    breaks: "A call that started in time is still ended by its expiry timer.",
    file: `${RULES}dispatch/attempt-start.ts`,
    find: "  clearQueueExpiryTimer(context, row);\n",
    replace: "",
  },
  {
    name: "debounce-keeps-the-older",
    breaks: "A debounced call starts although a newer call has arrived.",
    file: `${RULES}lifecycle/admission.ts`,
    find: 'if (older !== "") supersede(context, older, row);',
    replace: "",
  },
  {
    name: "debounce-without-end",
    breaks: "Debounced calls that keep arriving postpone the start indefinitely.",
    file: `${RULES}lifecycle/admission.ts`,
    find: 'if (older === "") group.since = context.at;',
    replace: "group.since = context.at;",
  },
  {
    name: "singleton-runs-twice",
    breaks: "The call that replaces a singleton starts while the singleton is still cleaning up.",
    file: `${RULES}lifecycle/admission.ts`,
    find: '    setCallStatus(context, row, "ready");\n',
    replace: "    startOrQueueForLock(context, row);\n",
  },
  {
    name: "singleton-never-free",
    breaks: "A group drops every call after its singleton has completed.",
    file: `${RULES}dispatch/call-groups.ts`,
    find: '[group.active, group.next] = [group.next, ""];',
    replace: '[group.active, group.next] = [group.next || row.id, ""];',
  },
  {
    name: "rule-misses-the-queued",
    breaks: "A new rule does not apply to calls that are already queued.",
    file: CHANGE,
    find: "if (moved.size > 0) requeue(",
    replace: "if (moved.size < 0) requeue(",
  },
  {
    name: "rule-misses-the-running",
    breaks: "A new rule does not count attempts that are already running.",
    file: CHANGE,
    find: "for (const id of running) moveSlotToNewBucket(tables, id);",
    replace: "void running;",
  },
];

export const rateMutants: readonly Mutant[] = bugs.map((bug) => ({ ...bug, theme: "rates" }));
