/** Decides whether one schedule has stopped doing its work, and why. */

import {
  findPauseRules,
  scheduleSettings,
  followRestarts,
  type ScheduleHistoryRow,
  type ScheduleRow,
  type Tables,
} from "@holdfast/engine";
import {
  countNoun,
  DAY,
  formatDuration,
  MINUTE,
  formatIncidentTime,
  type IncidentAction,
  type IncidentSeverity,
  redactFailureMessage,
} from "@holdfast/protocol";

import { formatHandler, consoleHref } from "./finding.ts";
import { inspectCallLink, suggestPage } from "./suggested-actions.ts";

/**
 * If a schedule's interval is at least this long, one failed run is an incident. More frequent schedules need `REPEATED`
 * consecutive failures.
 */
export const RARE_SCHEDULE_MS = 15 * MINUTE;
const REPEATED = 3;
/**
 * A run counts as blocking its schedule after this multiple of its normal duration, but no sooner than `BLOCKING_MS_MIN`. If
 * the normal duration is unknown, the threshold is `BLOCKING_MS_WITHOUT_PAST`.
 */
const BLOCKING_FACTOR = 3;
const BLOCKING_MS_MIN = 2 * MINUTE;
const BLOCKING_MS_WITHOUT_PAST = 5 * MINUTE;
/** A pause that is older than this may have been forgotten. */
const FORGOTTEN_MS = DAY;
/** The maximum number of restarts to follow when checking whether a failed run eventually succeeded. */
const RESTARTS_MAX = 5;

type Entry = Readonly<ScheduleHistoryRow>;

export type ScheduleFacts = {
  readonly tables: Tables;
  readonly now: number;
  readonly row: Readonly<ScheduleRow>;
  /** The newest entries, newest first. */
  readonly history: readonly Entry[];
  /** Returns the mean duration of the handler's calls. */
  readonly normalMs: () => Promise<number | undefined>;
};

export type ScheduleProblem = {
  readonly type: keyof typeof SCHEDULE_PROBLEM_PHRASES;
  readonly severity: IncidentSeverity;
  readonly since: number;
  /** The number of occurrences that have been lost or delayed. */
  readonly occurrences: number;
  /** True if older history entries, which were not read, may add to `occurrences`. */
  readonly isLowerBound?: boolean;
  readonly cause?: string | undefined;
  readonly outlook: string;
  readonly actions?: readonly IncidentAction[];
};

/** The phrases that complete a title, in the singular and the plural. */
export const SCHEDULE_PROBLEM_PHRASES = {
  "no-handler": ["cannot run: its handler is not registered", "cannot run: their handler is not registered"],
  rejected: ["could not start its last run", "could not start their last runs"],
  unreadable: [
    "has stopped: its occurrences cannot be computed",
    "have stopped: their occurrences cannot be computed",
  ],
  undeclared: [
    "has stopped: the code no longer declares it",
    "have stopped: the code no longer declares them",
  ],
  "paused-on-failure": ["was paused because a run failed", "were paused because runs failed"],
  paused: ["is paused", "are paused"],
  blocked: ["is blocked by a run that has not finished", "are blocked by runs that have not finished"],
  overrun: ["stops each run before it finishes", "stop each run before it finishes"],
  failed: ["failed in its last run", "failed in their last runs"],
} as const;

export async function findScheduleRunProblem(schedule: ScheduleFacts): Promise<ScheduleProblem | undefined> {
  const { ended, paused } = schedule.row;
  if (ended?.why === "undeclared") return undeclared(schedule);
  if (ended?.why === "unreadable") return unreadable(schedule);
  if (ended !== undefined) return failed(schedule);
  if (paused !== undefined) return pausedProblem(schedule, paused);
  return rejected(schedule) ?? (await blocked(schedule)) ?? overrun(schedule) ?? failed(schedule);
}

export function schedulePageAction(
  label: string,
  verb: string,
  name: string,
  ...more: readonly string[]
): IncidentAction {
  return suggestPage(label, consoleHref(["schedules", name]), "schedules", verb, name, ...more);
}

function countOf(entries: readonly Entry[]): number {
  return entries.reduce((total, { several }) => total + (several?.count ?? 1), 0);
}

function unreadable({ row, history }: ScheduleFacts): ScheduleProblem {
  return {
    type: "unreadable",
    severity: "ticket",
    since: history[0]?.at ?? row.modifiedAt,
    occurrences: 1,
    cause: row.ended?.detail,
    outlook:
      "The schedule does not run until you change its timing, or resume it on a server that supports its time zone",
  };
}

/**
 * Reports a schedule that the code no longer declares. If the schedule was paused before its removal, the
 * removal is considered intentional and is not reported.
 */
function undeclared({ tables, row }: ScheduleFacts): ScheduleProblem | undefined {
  if (row.paused !== undefined || row.counts.ran === 0) return undefined;
  const { service } = scheduleSettings(row);
  const isStopped = tables.routingFacts.stopped.some(
    ({ kind, name, until }) => kind === "schedule" && name === row.name && until === undefined,
  );
  if (isStopped || tables.retirement(service) !== undefined) return undefined;
  const since = row.absences?.at(-1)?.from ?? row.modifiedAt;
  return {
    type: "undeclared",
    severity: "ticket",
    since,
    occurrences: 0,
    outlook:
      "The schedule does not run until a release declares it again. If you removed it on purpose, or renamed it without renamedFrom, delete the schedule",
  };
}

function pausedProblem({ row, history, now }: ScheduleFacts, reason: string): ScheduleProblem {
  const isSkipped = ({ why, at }: Entry): boolean => why === "paused" && at >= (row.resumedAt ?? 0);
  const occurrences = countOf(history.filter(isSkipped));
  // The reason for an automatic pause starts with the ID of the run.
  const run = history.find(
    ({ id, result }) => result === "failed" && id !== undefined && reason.startsWith(id),
  )?.id;
  const isForgotten = occurrences > 0 && row.counts.ran > 0 && now - row.modifiedAt >= FORGOTTEN_MS;
  return {
    type: run === undefined ? "paused" : "paused-on-failure",
    severity: run !== undefined || isForgotten ? "ticket" : "note",
    since: row.modifiedAt,
    occurrences,
    cause: reason === "" ? undefined : reason,
    outlook: "Every occurrence is skipped until you resume the schedule",
    actions:
      run === undefined
        ? [schedulePageAction("Resume the schedule", "resume", row.name)]
        : [
            inspectCallLink("Inspect the failed run", run),
            schedulePageAction("Resume the schedule after fixing the cause", "resume", row.name),
          ],
  };
}

function rejected({ tables, row, history, now }: ScheduleFacts): ScheduleProblem | undefined {
  const settings = scheduleSettings(row);
  const last = history[0]?.why === "refused" ? history[0] : undefined;
  const common = {
    severity: "ticket",
    since: last?.due ?? now,
    occurrences: last === undefined ? 0 : countOf([last]),
  } as const;
  if (tables.service(settings.service)?.handlers.has(settings.handler) !== true) {
    const outlook =
      "Every occurrence is missed until you register the handler, or replace or delete the schedule";
    return {
      type: "no-handler",
      ...common,
      cause: `No deployment serves ${formatHandler(settings)}`,
      outlook,
    };
  }
  if (last === undefined) return undefined;
  const outlook =
    "Further occurrences are missed unless the cause has been fixed. The next run that starts resolves this incident";
  return { type: "rejected", ...common, cause: last.detail, outlook };
}

async function blocked({
  tables,
  row,
  history,
  now,
  normalMs,
}: ScheduleFacts): Promise<ScheduleProblem | undefined> {
  const run = tables.invocations.get(row.running[0]?.id ?? "");
  if (run === undefined || findPauseRules(tables, run.target).length > 0) return undefined;
  const skipped = history.filter(
    ({ why, at }) => (why === "overlap" || why === "backlog") && at >= run.createdAt,
  );
  // Ignore occurrences that were already waiting when the run started. They are part of a backlog that is draining.
  const waiting = row.waiting.filter(({ due }) => due > run.createdAt);
  const occurrences = countOf(skipped) + waiting.length;
  if (occurrences === 0) return undefined;
  const ageMs = now - run.createdAt;
  const normal = await normalMs();
  const limitMs =
    normal === undefined ? BLOCKING_MS_WITHOUT_PAST : Math.max(BLOCKING_MS_MIN, BLOCKING_FACTOR * normal);
  if (run.status !== "paused" && ageMs < limitMs) return undefined;
  const normally =
    normal === undefined ? "" : `; runs normally take ${formatDuration(Math.round(normal), 1)}`;
  return {
    type: "blocked",
    severity: "ticket",
    since: run.createdAt,
    occurrences,
    cause: `Run ${run.id} started ${formatDuration(ageMs, 2)} ago and is ${run.status}${normally}`,
    outlook: `Occurrences ${skipped.length > 0 ? "are skipped" : "wait"} until that run finishes or is cancelled`,
    actions: [inspectCallLink("Inspect the run", run.id)],
  };
}

function overrun({ row, history }: ScheduleFacts): ScheduleProblem | undefined {
  const { overlap } = scheduleSettings(row);
  const runs = history.filter(({ result }) => result !== undefined).slice(0, REPEATED);
  if (overlap !== "cancel" && overlap !== "kill") return undefined;
  if (runs.length < REPEATED || runs.some(({ result }) => result !== "cancelled")) return undefined;
  return {
    type: "overrun",
    severity: "ticket",
    since: runs.at(-1)?.at ?? row.modifiedAt,
    occurrences: runs.length,
    cause: `The last ${REPEATED} runs did not complete. With the overlap policy "${overlap}", each occurrence stops the previous run`,
    outlook: "No run can complete as long as runs take longer than the schedule's interval",
  };
}

function failed({ tables, row, history }: ScheduleFacts): ScheduleProblem | undefined {
  const runs = history.filter(({ result }) => result === "failed" || result === "succeeded");
  const firstSuccess = runs.findIndex(({ result }) => result === "succeeded");
  // Ignore manual runs and backfills, because the operator who starts them sees their outcome.
  const failures = (firstSuccess < 0 ? runs : runs.slice(0, firstSuccess)).filter(
    ({ by }) => by === undefined,
  );
  const [last] = failures;
  if (last?.id === undefined || wasRepeatedSuccessfully(tables, last.id)) return undefined;
  const newestDue = history[0]?.several?.last ?? history[0]?.due ?? last.due;
  const isInfrequent =
    (row.next?.due ?? Infinity) - Math.max(last.due, history[0]?.by === undefined ? newestDue : 0) >=
    RARE_SCHEDULE_MS;
  if (!isInfrequent && failures.length < REPEATED) return undefined;
  const result = tables.invocations.get(last.id)?.result;
  const isLowerBound = firstSuccess < 0 && row.entries > history.length;
  const which = `${isLowerBound ? "At least the" : "The"} last ${failures.length === 1 ? "run" : countNoun(failures.length, "run")}`;
  const next =
    row.next === undefined
      ? "The schedule has no more occurrences"
      : `The next occurrence is at ${formatIncidentTime(row.next.due)}`;
  return {
    type: "failed",
    severity: "ticket",
    since: failures.at(-1)?.at ?? last.at,
    occurrences: failures.length,
    isLowerBound,
    cause: `${which} failed${result?.kind === "failure" ? `: ${redactFailureMessage(result.failure)}` : ""}`,
    outlook: `A failed run is not retried. ${next}`,
    actions: result === undefined ? [] : [inspectCallLink("Inspect the failed run", last.id)],
  };
}

function wasRepeatedSuccessfully(tables: Tables, id: string): boolean {
  const run = tables.invocations.get(id);
  if (run === undefined) return false;
  let restarts = 0;
  const { result } = followRestarts(
    tables,
    run,
    (_restart, original) => original.result?.kind === "failure" && restarts++ < RESTARTS_MAX,
  );
  return result !== undefined && result.kind !== "failure";
}
