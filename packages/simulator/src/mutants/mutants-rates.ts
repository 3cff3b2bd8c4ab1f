/** Seeded bugs in rate limits, weighted shares, pauses and call options. */

import type { Mutant } from "./mutant.ts";

const RULES = "packages/engine/src/rules/";
const CHANGE = "packages/engine/src/records/change-limit-rules.ts";

const bugs: ReadonlyArray<Omit<Mutant, "theme">> = [
  {
    name: "rate-allows-one-more",
    breaks: "A rate lets one more start than its burst.",
    file: `${RULES}limit-rates.ts`,
    find: "(burst - 1 - promised) * periodMs",
    replace: "(burst - promised) * periodMs",
  },
  {
    name: "burst-after-a-pause",
    breaks: "A rate saves up the starts of a pause, and lets them all through afterwards.",
    file: `${RULES}limit-rates.ts`,
    find: "at: number, least = 0)",
    replace: "at: number, least = -Infinity)",
  },
  {
    name: "pause-forgets-the-debt",
    breaks: "A short pause gives a second burst.",
    file: `${RULES}limit-rates.ts`,
    find: "?? row.debt.rate;",
    replace: "?? { ...row.debt.rate, limit: 1e9 };",
  },
  {
    name: "late-timer-costs-starts",
    breaks: "Each timer that is late lowers the rate.",
    file: `${RULES}limit-rates.ts`,
    find: "const LATE_MS_MAX = 100;",
    replace: "const LATE_MS_MAX = 0;",
  },
  {
    name: "retry-not-counted",
    breaks: "A retry that has kept its slot passes the rate.",
    file: `${RULES}limit-buckets.ts`,
    find: "> 0 && isWithinRate(tables, bucket)",
    replace: "> 0",
  },
  {
    name: "retry-passes-a-pause",
    breaks: "A retry that has kept its slot passes a pause.",
    file: `${RULES}limit-buckets.ts`,
    find: "concurrencyIn(tables.limitRules, bucket) > 0 &&",
    replace: "",
  },
  {
    name: "slot-lost-by-a-cancel",
    breaks: "An invocation that is cancelled while it waits for its handler keeps the slot of its scope.",
    file: `${RULES}limit-turns.ts`,
    find: "    giveBack(fold.tables, row, opened);\n  }\n  endClaim",
    replace: "    row.hasSlot = false;\n  }\n  endClaim",
  },
  {
    name: "starved-between-two-limits",
    breaks: "An invocation whose handler and scope are never open together loses its turn at the handler.",
    file: `${RULES}limit-queues.ts`,
    find: "row.turns.has(OWN_LINES) ? [OWN_LINES] : row.turns;",
    replace: "row.turns;",
  },
  {
    name: "weight-ignored",
    breaks: "Every scope gets one start in its turn, whatever its weight.",
    file: `${RULES}limit-queues.ts`,
    find: "row.startsInTurn >= weightOf(tables.limitRules, bucket)",
    replace: "row.startsInTurn >= 1",
  },
  {
    name: "low-priority-starves",
    breaks: "Priority does not age: a call waits as long as there are calls with a higher one.",
    file: `${RULES}limit-queues.ts`,
    find: "?? 0) * PRIORITY_STEP_MS;",
    replace: "?? 0) * 1e12;",
  },
  {
    name: "leaving-costs-the-turn",
    breaks: "A scope whose queued calls keep being cancelled or replaced never gets its turn.",
    file: `${RULES}limit-turns.ts`,
    find: "!isSixthEdition(fold.tables.settings) &&",
    replace: "",
  },
  {
    name: "retries-starve-new-calls",
    breaks: "A new call waits as long as retries and resumptions fill its queue.",
    file: `${RULES}limit-queues.ts`,
    find: "row.resumeStreak >= RESUME_STREAK_MAX",
    replace: "false",
  },
  {
    name: "delay-defeats-debounce-max",
    breaks: "Delayed calls that keep arriving supersede each other beyond debounceMax, and none starts.",
    file: `${RULES}admission.ts`,
    find: 'isSeriesOver ? "" : group.debounced',
    replace: "group.debounced",
  },
  {
    name: "replacement-expires",
    breaks: "A call cancels the running singleton and then expires, so neither completes.",
    file: `${RULES}admission.ts`,
    find: "|| !mayExpire",
    replace: "",
  },
  {
    name: "expired-work-starts",
    breaks: "A call begins after its time, because the timer that ends it is late.",
    file: `${RULES}limit-turns.ts`,
    find: "timerDue(extras.expiry) < at;",
    replace: "timerDue(extras.expiry) < 0;",
  },
  {
    name: "expiry-ends-what-runs",
    breaks: "A call that has begun in time is still ended by its timer.",
    file: `${RULES}attempt-start.ts`,
    find: "  clearExpiry(fold, row);\n",
    replace: "",
  },
  {
    name: "debounce-keeps-the-older",
    breaks: "A debounced call starts although a newer one has come.",
    file: `${RULES}admission.ts`,
    find: 'if (older !== "") supersede(fold, older, row);',
    replace: "",
  },
  {
    name: "debounce-without-end",
    breaks: "Calls that keep coming put the start off for ever.",
    file: `${RULES}admission.ts`,
    find: 'if (older === "") group.since = fold.at;',
    replace: "group.since = fold.at;",
  },
  {
    name: "singleton-runs-twice",
    breaks: "The call that replaces a singleton starts while that one still cleans up.",
    file: `${RULES}admission.ts`,
    find: '    enterStatus(fold, row, "ready");\n',
    replace: "    startOrQueue(fold, row);\n",
  },
  {
    name: "singleton-never-free",
    breaks: "After its singleton has ended, a group drops every call.",
    file: `${RULES}call-groups.ts`,
    find: '[group.active, group.next] = [group.next, ""];',
    replace: '[group.active, group.next] = [group.next || row.id, ""];',
  },
  {
    name: "rule-misses-the-queued",
    breaks: "A new rule does not hold the calls that were queued before it.",
    file: CHANGE,
    find: "if (moved.size > 0) requeue(",
    replace: "if (moved.size < 0) requeue(",
  },
  {
    name: "rule-misses-the-running",
    breaks: "A new rule does not count the attempts that were running before it.",
    file: CHANGE,
    find: "for (const id of running) recount(tables, id);",
    replace: "void running;",
  },
];

export const rateMutants: readonly Mutant[] = bugs.map((bug) => ({ ...bug, theme: "rates" }));
