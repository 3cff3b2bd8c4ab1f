/**
 * Finds other schedules that may do the same work as a given schedule. The engine cannot observe a rename directly, so it
 * compares schedule profiles. Existing and deleted schedules are compared in the same way. The result does not depend on
 * which of two schedules is backfilled first.
 */

import {
  buildScheduleRunProfile,
  type ScheduleRunPeriod,
  type BackfillProfile,
  type ScheduleRow,
} from "@holdfast/engine";

import { scheduleTimingHash, type EngineAccess } from "../../../runtime/index.ts";

type Period = Pick<ScheduleRunPeriod, "from" | "until">;

/** A period in which another schedule may have run the occurrences, with an explanatory message. */
export type DuplicateSchedulePeriod = Period & { readonly reason: string };

type Candidate = BackfillProfile & {
  readonly calendar: number;
  readonly isWorkflow: boolean;
  /** The current pause. */
  readonly pause?: Period;
};

/**
 * Returns the periods in which other schedules may have done this schedule's work. The scan periodically yields to the event
 * loop.
 */
export async function findScheduleOverlaps(
  engine: EngineAccess,
  row: Readonly<ScheduleRow>,
): Promise<DuplicateSchedulePeriod[]> {
  const own = candidateOfRow(engine, row);
  const periods: DuplicateSchedulePeriod[] = [];
  for (const [other, what] of othersOf(engine, own)) {
    if (other.name !== own.name)
      for (const { from, until } of sharedPeriods(own, other))
        periods.push({
          from,
          until,
          reason: `the ${what} "${other.name}" may have done the same work in that period`,
        });
    const pause = engine.pause();
    if (pause !== undefined) await pause;
  }
  return periods;
}

/**
 * Yields the schedules to compare with. Existing runtime schedules can be numerous, so they are included only if `own` is
 * declared in code.
 */
function* othersOf(engine: EngineAccess, own: Candidate): Iterable<readonly [Candidate, string]> {
  const { schedules } = engine.tables;
  for (const row of own.isDeclared ? schedules.all() : schedules.declared())
    yield [candidateOfRow(engine, row), "schedule"];
  for (const profile of schedules.deletedProfiles(own.argumentsHash))
    yield [candidateOf(engine, profile), "deleted schedule"];
}

/** Returns the periods in which `other` may have done the work of `own`. */
function sharedPeriods(own: Candidate, other: Candidate): readonly Period[] {
  if (areDuplicates(own, other)) return other.runs;
  if (!mayBeRenamed(own, other)) return [];
  // Consider only periods in which one of the schedules was inactive. While both were active, each ran its own occurrences.
  const inactive = [own, other].flatMap(({ createdAt, absences, pause }) => [
    { from: Number.NEGATIVE_INFINITY, until: createdAt + 1 },
    ...absences,
    ...(pause === undefined ? [] : [pause]),
  ]);
  return other.runs
    .flatMap((run) =>
      inactive.map(({ from, until }) => ({
        from: Math.max(from, run.from),
        until: Math.min(until, run.until),
      })),
    )
    .filter(({ from, until }) => from < until);
}

/**
 * Returns true if two schedules make the same calls at the same times. Workflow schedules without an explicit key never
 * match, because the key defaults to the schedule's name.
 */
function areDuplicates(a: Candidate, b: Candidate): boolean {
  const hasOwnKey = a.isWorkflow && a.settings.key === undefined;
  return isSameCall(a, b) && a.calendar === b.calendar && !hasOwnKey;
}

function isSameCall(a: Candidate, b: Candidate): boolean {
  const isSameHandler =
    a.settings.service === b.settings.service && a.settings.handler === b.settings.handler;
  return isSameHandler && a.argumentsHash === b.argumentsHash;
}

/**
 * Returns true if one schedule may be a renamed version of the other. The relation is symmetric. The cases are listed in
 * docs/guides/schedules.md.
 */
function mayBeRenamed(a: Candidate, b: Candidate): boolean {
  const areDeclared = a.isDeclared && b.isDeclared;
  if (areDeclared && (wasReplacedBy(a, b) || wasReplacedBy(b, a))) return true;
  const wasRemoved = a.absences.length + b.absences.length > 0;
  if (wasRemoved && isSameCall(a, b)) return true;
  if (a.argumentsHash !== b.argumentsHash || a.calendar !== b.calendar) return false;
  if (!areDeclared)
    return wasRemoved && a.isDeclared !== b.isDeclared && a.settings.service === b.settings.service;
  if (a.createdAt === b.createdAt) return false;
  if (wasRemoved) return true;
  // A renamed service keeps its schedules. All workflows have the same handler name, so for them only a pause indicates a
  // rename.
  const older = a.createdAt < b.createdAt ? a : b;
  return a.settings.handler === b.settings.handler && (!a.isWorkflow || older.pause !== undefined);
}

/** Returns true if a single release removed `old`, and added or restored `next`. */
function wasReplacedBy(old: Candidate, next: Candidate): boolean {
  const starts = new Set([next.createdAt, ...next.absences.map(({ until }) => until)]);
  return old.absences.some(({ from }) => starts.has(from));
}

function candidateOfRow(engine: EngineAccess, row: Readonly<ScheduleRow>): Candidate {
  const candidate = candidateOf(engine, buildScheduleRunProfile(row, engine.now()));
  if (row.paused === undefined) return candidate;
  // The start of a pause is not stored, so estimate it. The pause began no later than the last modification, and no regular
  // occurrence has run since it began.
  const from = Math.min(row.modifiedAt, Math.max(row.createdAt, row.covered?.at(-1)?.until ?? row.createdAt));
  return { ...candidate, pause: { from, until: Number.POSITIVE_INFINITY } };
}

function candidateOf({ tables }: EngineAccess, profile: BackfillProfile): Candidate {
  const { service, handler } = profile.settings;
  const isWorkflow = tables.service(service)?.handlers.get(handler)?.kind === "run";
  return { ...profile, calendar: scheduleTimingHash(profile.settings), isWorkflow };
}

/** Warns if an active runtime schedule duplicates an active declared one. */
export function duplicateScheduleWarnings(engine: EngineAccess, row: Readonly<ScheduleRow>): string[] {
  if (row.declared !== undefined || !isActive(row)) return [];
  const own = candidateOfRow(engine, row);
  return [...engine.tables.schedules.all(`${own.settings.service}/${own.settings.handler}`)]
    .filter(isActive)
    .map((other) => candidateOfRow(engine, other))
    .filter((other) => isSameCall(own, other) && own.calendar === other.calendar)
    .map(
      ({ name }) =>
        `The declared schedule ${name} has the same handler, timing and input, so each occurrence runs twice. Pause or delete one of them.`,
    );
}

function isActive({ paused, ended }: Readonly<ScheduleRow>): boolean {
  return paused === undefined && ended === undefined;
}
