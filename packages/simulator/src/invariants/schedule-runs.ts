/**
 * Compares each schedule with the invocations that it has started, in whichever partition they run.
 *
 * - SCH-5: A schedule counts exactly the runs that were created, and waits only for runs that are still in flight.
 * - SCH-6: The runs of a schedule overlap only if its policy allows that.
 */

import { scheduleSettings } from "@holdfast/engine";

import type { AppliedRecord, DurableState, InvocationHistory } from "./durable-state.ts";
import type { Checker, FinalState, Monitor } from "./monitor.ts";

/** The runs of all partitions, by schedule name. Simulated operators never delete a schedule or change its overlap policy. */
export type ScheduledRuns = Map<string, { readonly mayOverlap: boolean; readonly runs: InvocationHistory[] }>;

export class ScheduleRunMonitor implements Monitor {
  /** Empty, because only the themes with schedules exercise these invariants. */
  readonly ids = [];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #schedules: ScheduledRuns;

  constructor(checker: Checker, durable: DurableState, schedules: ScheduledRuns) {
    this.#checker = checker;
    this.#durable = durable;
    this.#schedules = schedules;
  }

  follow({ record: { body }, created }: AppliedRecord): void {
    const row = body.kind === "change-schedule" ? this.#durable.tables.schedules.get(body.name) : undefined;
    if (row !== undefined && !this.#schedules.has(row.name))
      this.#schedules.set(row.name, { mayOverlap: scheduleSettings(row).overlap === "allow", runs: [] });
    for (const run of created) {
      const schedule = run.source.kind === "schedule" ? this.#schedules.get(run.source.id) : undefined;
      if (schedule === undefined) continue;
      const previous = schedule.runs.at(-1);
      schedule.runs.push(run);
      if (previous === undefined || schedule.mayOverlap) continue;
      this.#checker.holds(
        "SCH-6",
        previous.outcome !== undefined,
        () => `${run.source.id} started ${run.id} while ${previous.id} was in flight`,
      );
    }
  }

  atRest({ tables }: FinalState): void {
    for (const { name, counts, running, waiting } of tables.schedules.all()) {
      const runs = this.#schedules.get(name)?.runs ?? [];
      const inFlight = idsOf(runs.filter(({ outcome }) => outcome === undefined));
      this.#checker.holds(
        "SCH-5",
        counts.ran === runs.length &&
          idsOf(running) === inFlight &&
          (running.length > 0 || waiting.length === 0),
        () =>
          `${name} counts ${counts.ran} runs, and has ${waiting.length} occurrences waiting for [${idsOf(running)}], ` +
          `but ${runs.length} runs were created, and [${inFlight}] are in flight`,
      );
    }
  }
}

function idsOf(runs: ReadonlyArray<{ readonly id: string }>): string {
  return runs
    .map(({ id }) => id)
    .toSorted()
    .join();
}
