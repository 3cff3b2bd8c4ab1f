/** Seeded bugs in schedules, one per rule. They are in the state machine and in the server code that computes occurrences. */

import type { Mutant } from "./mutant.ts";

const DUE = "packages/engine/src/records/schedules-due.ts";
const RULES = "packages/engine/src/rules/schedules/schedules.ts";
const DECLARED = "packages/engine/src/rules/schedules/declared-schedules.ts";
const TICKS = "packages/server/src/runtime/schedules/due-occurrences.ts";
const PLAN = "packages/server/src/runtime/schedules/schedule-plan.ts";
const CHANGE = "packages/engine/src/records/change-schedule.ts";

const all: readonly Mutant[] = [
  {
    name: "schedule-fires-twice-after-crash",
    breaks: "A checkpoint omits a schedule's next occurrence, so occurrences are repeated after a crash.",
    file: "packages/engine/src/tables/schedule-tables.ts",
    find: 'jsonCodec<Row>("A schedule", parseExactJson)',
    replace:
      '{ ...jsonCodec<Row>("A schedule", parseExactJson), encode: (row) => jsonCodec("").encode({ ...row, next: undefined }) }',
  },
  {
    name: "schedule-repeats-time",
    breaks: "The last of the occurrences that were too late also runs.",
    file: TICKS,
    find: "next = plan.after(late.last);",
    replace: "next = plan.after(late.last - 1);",
  },
  {
    name: "schedule-drops-times-silently",
    breaks: "When several occurrences are due together, only the first has an outcome.",
    file: TICKS,
    find: "next = plan.after(next.due);",
    replace: "next = plan.after(now);",
  },
  {
    name: "schedule-ignores-catch-up",
    breaks: "Occurrences run regardless of how late they are.",
    file: PLAN,
    find: "if (first.at >= oldest) return undefined;",
    replace: "return undefined;",
  },
  {
    name: "schedule-jitter-overtakes",
    breaks: "Jitter delays an occurrence past the next one.",
    file: PLAN,
    find: "% span)",
    replace: "% jitterMs)",
  },
  {
    name: "schedule-runs-past-end",
    breaks: "A schedule has one more occurrence after its end time.",
    file: "packages/server/src/runtime/schedules/calendar.ts",
    find: "return next <= this.#end ? next : undefined;",
    replace: "return next;",
  },
  {
    name: "schedule-fires-early",
    breaks: "A tick is accepted before its timer is due.",
    file: DUE,
    find: "timerDueAt(tick.timer) > context.at",
    replace: "false",
  },
  {
    name: "schedule-overlaps",
    breaks: "With the skip policy, an occurrence waits for the previous run.",
    file: DUE,
    find: 'const isSkipped = overlap === "skip" ||',
    replace: "const isSkipped =",
  },
  {
    name: "schedule-queues-many",
    breaks: "With the queue-one policy, any number of occurrences can wait.",
    file: DUE,
    find: "row.waiting.some(isRival)",
    replace: "false",
  },
  {
    name: "schedule-kills-for-cancel",
    breaks: "With the cancel policy, the previous run cannot clean up.",
    file: DUE,
    find: '"cancel" ? cancelInvocation : killInvocation',
    replace: '"cancel" ? killInvocation : killInvocation',
  },
  {
    name: "schedule-runs-while-paused",
    breaks: "Pausing a schedule has no effect.",
    file: DUE,
    find: "return paused !== undefined ||",
    replace: "return",
  },
  {
    name: "schedule-queue-stands-still",
    breaks: "The completion of a run does not start the occurrence that is waiting for it.",
    file: RULES,
    find: "row.waiting.length > 0 && row.running.length === 0",
    replace: "false",
  },
  {
    name: "schedule-paused-by-cancel",
    breaks: "A cancelled run counts as failed.",
    file: RULES,
    find: 'result === "failed" &&',
    replace: 'result !== "succeeded" &&',
  },
  {
    name: "schedule-miss-uncounted",
    breaks: "Occurrences that were too late count as skipped, so they are not reported as missed.",
    file: RULES,
    find: '["late", "backlog"',
    replace: '["backlog"',
  },
  {
    name: "schedule-deploy-overwrites",
    breaks: "A deploy overwrites an operator's settings.",
    file: DECLARED,
    find: "changeScheduleSettings(context, row, { declared });",
    replace: "changeScheduleSettings(context, row, { declared, set: {} });",
  },
  {
    name: "schedule-outlives-code",
    breaks: "A schedule keeps running when the newest code no longer declares it.",
    file: DECLARED,
    find: "!desired.has(name) &&",
    replace: "false &&",
  },
  {
    name: "schedule-stays-ended",
    breaks: "A rollback does not restore a schedule.",
    file: DECLARED,
    find: 'if (row.ended?.why === "undeclared") replanSchedule(context, row);',
    replace: "",
  },
  {
    name: "schedule-change-forgets-outage",
    breaks: "A change of settings drops the occurrences that were due and had no outcome.",
    file: RULES,
    find: "archiveScheduleTiming(context, row, before);",
    replace: "",
  },
  {
    name: "schedule-undeclared-forgets-outage",
    breaks: "Code that drops a schedule leaves its due occurrences without an outcome.",
    file: DECLARED,
    find: "archiveScheduleTiming(context, row, scheduleSettings(row));",
    replace: "",
  },
  {
    name: "schedule-backfill-trusts-history",
    breaks: "A backfill repeats runs that are no longer in the history.",
    file: RULES,
    find: "markOccurrenceAsRun(row, run, context.at);",
    replace: "row.covered = [];",
  },
  {
    name: "schedule-backfills-race",
    breaks: "Two concurrent backfills both run the same occurrence.",
    file: CHANGE,
    find: "change.once === true &&",
    replace: "false &&",
  },
  {
    name: "schedule-backfill-displaces",
    breaks: "A regular occurrence is skipped because a backfill is running.",
    file: DUE,
    find: "boolean => kind === undefined;",
    replace: 'boolean => kind === undefined || kind === "backfill";',
  },
  {
    name: "schedule-catches-up-once",
    breaks: "Of the occurrences that catch up after an outage, only the oldest runs.",
    file: DUE,
    find: "afterOutage === true",
    replace: "false",
  },
  {
    name: "schedule-outage-unreported",
    breaks: "The server does not report an outage, so late occurrences are skipped as overlapping.",
    file: TICKS,
    find: "afterOutage ? { afterOutage } : {}",
    replace: "{}",
  },
  {
    name: "schedule-outage-counts-as-overlap",
    breaks: "A run that an outage interrupted displaces the occurrences after the outage.",
    file: DUE,
    find: 'run.kind ??= "delayed";',
    replace: "void run;",
  },
  {
    name: "schedule-discards-catch-up",
    breaks: "A long run discards the occurrences that wait to catch up.",
    file: DUE,
    find: 'catchingUp ?? "delayed"',
    replace: '"delayed"',
  },
  {
    name: "schedule-skip-becomes-queue",
    breaks: "With the skip policy, any number of occurrences can wait for a delayed run.",
    file: DUE,
    find: "delete run.kind;",
    replace: "void run;",
  },
  {
    name: "schedule-create-ignores-paused",
    breaks: "Creating an existing schedule as paused leaves it active.",
    file: CHANGE,
    find: "if (!paused ||",
    replace: "if (true ||",
  },
];

export const scheduleMutants: readonly Mutant[] = all.map((mutant) => ({ ...mutant, theme: "schedules" }));
