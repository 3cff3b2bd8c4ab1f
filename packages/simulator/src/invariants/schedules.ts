/**
 * Checks the server's schedule calculations. The reference model reads them from the records without verifying them.
 *
 * - SCH-1: No occurrence is due twice.
 * - SCH-2: No occurrence is omitted or due early.
 * - SCH-3: An occurrence is reported as late if and only if it is late.
 * - SCH-4: No occurrence starts two runs.
 */

import {
  scheduleSettings,
  type PlannedOccurrence,
  type ScheduleRow,
  type DueOccurrences,
} from "@holdfast/engine";
import { MINUTE, parseDuration, type ScheduleSettings } from "@holdfast/protocol";

import { periodOf } from "../world/plan-schedules.ts";
import type { DurableState, AppliedRecord } from "./durable-state.ts";
import type { Checker, Monitor } from "./monitor.ts";

/** The state of a schedule before a record is applied. */
type Before = {
  readonly name: string;
  readonly settings: ScheduleSettings;
  readonly since: number;
  /** The occurrences that have no outcome yet. The monitor keeps this list itself, across changes of the settings. */
  readonly owed: readonly number[];
  readonly next: PlannedOccurrence | undefined;
};

export class ScheduleMonitor implements Monitor {
  /** Empty, because only the seeds of the schedules theme exercise these invariants. */
  readonly ids = [];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  /** The schedules, by timer key. */
  #schedules = new Map<string, Before>();
  /** The last occurrence that became due, by schedule name. */
  readonly #last = new Map<string, number>();
  /**
   * The invocation of each started occurrence, by schedule name and time. Each occurrence has only one, because simulated
   * backfills never ask to rerun an occurrence.
   */
  readonly #runs = new Map<string, string>();
  /** The runs that another partition has rejected, so that a backfill may start them. SCH-5 fails if one was created. */
  readonly #rejected = new Set<string>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ record: { body }, received }: AppliedRecord): void {
    for (const message of received)
      if (message.kind === "run-report" && "why" in message.report) this.#rejected.add(message.id);
    if (body.kind !== "change-schedule" && this.#schedules.size === 0) return;
    const { schedules, meta } = this.#durable.tables;
    for (const tick of body.kind === "schedules-due" ? body.ticks : []) {
      const before = this.#schedules.get(tick.timer);
      if (before !== undefined) this.#check(before, tick, meta.now);
    }
    const known = new Map([...this.#schedules.values()].map((before) => [before.name, before]));
    this.#schedules = new Map();
    for (const row of schedules.all()) {
      this.#checkRuns(row);
      if (row.ended !== undefined) continue;
      const { name, since, next } = row;
      const settings = scheduleSettings(row);
      const earlier = known.get(name)?.owed.filter((due) => due <= since) ?? [];
      const owed = [...earlier, ...timesOf(settings, since)].filter(
        (due) => due > (this.#last.get(name) ?? 0),
      );
      this.#schedules.set(row.timer, { name, settings, since, next, owed });
    }
  }

  #checkRuns({ name, running }: Readonly<ScheduleRow>): void {
    for (const { id, due, covers } of running) {
      if (covers === undefined) continue;
      const earlier = this.#runs.get(`${name} ${due}`);
      const first = earlier === undefined || this.#rejected.has(earlier) ? id : earlier;
      this.#runs.set(`${name} ${due}`, first);
      this.#checker.holds("SCH-4", first === id, () => `${name} started ${first} and ${id} for ${due}`);
    }
  }

  #check(before: Before, tick: DueOccurrences, now: number): void {
    const { name, settings } = before;
    const { late, times, next } = tick;
    const told = (): string =>
      `${name} (${JSON.stringify({ ...before, settings: { ...settings, input: undefined } })}) at ${now}: ${JSON.stringify(tick)}`;
    const first = late?.first ?? times[0]?.due;
    if (first !== undefined) this.#checker.holds("SCH-1", first > (this.#last.get(name) ?? 0), told);
    const last = times.at(-1)?.due ?? late?.last;
    if (last !== undefined) this.#last.set(name, last);

    const { owed } = before;
    const lateOnes = owed.filter((due) => due <= (late?.last ?? 0));
    const given = [...lateOnes, ...times.map(({ due }) => due), next?.due];
    const isWhole =
      given.every((due, index) => due === owed[index]) && lateOnes.length === (late?.count ?? 0);
    const jitterMs = Math.min(parseDuration(settings.jitter ?? "") ?? 1, periodOf(settings));
    const isInTime = next === undefined || next.at > now;
    // The last occurrence's jitter is not capped by a following occurrence.
    const hasItsJitter =
      next === undefined ||
      next.due === before.next?.due ||
      next.due === owed.at(-1) ||
      next.at - next.due < jitterMs;
    this.#checker.holds("SCH-2", isWhole && (last ?? 0) <= now && isInTime && hasItsJitter, told);

    const oldest = now - (parseDuration(settings.catchUp ?? "1m") ?? 0);
    const newest = settings.catchUp === undefined ? owed.findLast((due) => due <= now) : undefined;
    const mostJitter = parseDuration(settings.jitter ?? "") ?? 0;
    const areLate = lateOnes.every((due) => due < oldest && due !== newest);
    const areInTime = times.every(({ due }) => due + mostJitter >= oldest || due === newest);
    const delay = now - (before.next?.at ?? now);
    const reportsOutage = tick.afterOutage === true || (late === undefined && delay <= MINUTE);
    this.#checker.holds("SCH-3", areLate && areInTime && reportsOutage, told);
  }
}

/** Returns the multiples of the schedule's period after `since`. */
function timesOf(settings: ScheduleSettings, since: number): number[] {
  const period = periodOf(settings);
  const times: number[] = [];
  for (
    let due = (Math.floor(since / period) + 1) * period;
    due <= Date.parse(settings.end ?? "");
    due += period
  )
    times.push(due);
  return times;
}
