/** `/schedules`. */

import type {
  Overlap,
  ScheduleChanges,
  ScheduleFields,
  ScheduleOptions,
  ScheduleSettings,
} from "../schedules.ts";
import type { Page } from "./page.ts";

export const SCHEDULE_STATUSES = ["active", "paused", "ended"] as const;

export type ScheduleInfo = ScheduleSettings & {
  readonly name: string;
  readonly status: (typeof SCHEDULE_STATUSES)[number];
  /** Why it is paused, or has ended. */
  readonly reason?: string;
  /** When it runs, in English: "At 02:00 every day (Europe/Berlin)". For people; the wording may change. */
  readonly meaning?: string;
  /** Options that another scheduler reads differently, or that a new schedule can no longer use. Absent if there are none. */
  readonly warnings?: readonly string[];
  /** True if code declares it, or did. */
  readonly declared: boolean;
  /** Options of a declared schedule that an operator has set, in place of the code's. */
  readonly overridden: ReadonlyArray<keyof ScheduleFields>;
  /** The next time in a list; the next ten otherwise. Without jitter. */
  readonly next: readonly string[];
  /** Ids of its runs that have not ended. */
  readonly running: readonly string[];
  /** Number of times that wait for those. */
  readonly waiting: number;
  /** Since it was created. */
  readonly counts: { readonly ran: number; readonly skipped: number; readonly missed: number };
  readonly lastMissedAt?: string;
  /** Newest first. In a list, only the newest. */
  readonly times: readonly ScheduleTime[];
  readonly createdAt: string;
  readonly modifiedAt: string;
};

/** What became of a due time, or of several in a row that did not run for the same reason. */
export type ScheduleTime = {
  readonly due: string;
  /** Of several: the last, and their number. With `countIsMinimum` there were more, which were not counted. */
  readonly lastDue?: string;
  readonly count?: number;
  readonly countIsMinimum?: true;
  readonly outcome: "ran" | "waiting" | "skipped" | "missed";
  /** Completes "skipped because" and "missed because". */
  readonly reason?: string;
  /** When the outcome was decided. */
  readonly at: string;
  /** Absent for a time that came by itself. */
  readonly by?: "run" | "backfill";
  readonly invocationId?: string;
  /** Absent until the run has ended. "cancelled" is also for a run that was killed. */
  readonly result?: "succeeded" | "failed" | "cancelled";
};

/** `GET /schedules`. All given conditions must match. */
export type ScheduleFilter = {
  /** How the name begins. */
  readonly prefix?: string;
  readonly service?: string;
  readonly scope?: string;
  readonly status?: ScheduleInfo["status"];
  /** Only those that have missed a time. */
  readonly missed?: boolean;
};

/** In the body of `POST /schedules`, beside name and settings. */
export type ScheduleCreation = {
  /** Takes the place of a schedule with this name. Its history stays, and so does a pause. */
  readonly replace?: boolean;
  /** Creates the schedule paused. If the schedule already exists, pauses it. */
  readonly paused?: boolean;
  /** Checks it and answers with its next times, and creates nothing. */
  readonly dryRun?: boolean;
};

export type BackfillRequest = {
  /** Both ends are inclusive. A date without a time, such as "2030-01-31", means that whole day in the schedule's zone. */
  readonly from: Date | string;
  readonly to: Date | string;
  /** Default "queue": one run at a time. */
  readonly overlap?: Overlap;
  /** Runs every occurrence in the range, including those that already ran. */
  readonly again?: boolean;
  /** Also runs occurrences that may already have run. Without it, such a range throws `schedule-history-incomplete`. */
  readonly includeUnknown?: boolean;
  readonly dryRun?: boolean;
};

export type BackfillResponse = {
  /** The times that were handed to the schedule, oldest first. */
  readonly times: readonly string[];
  /** Number of times that were left out, because they ran or wait already. */
  readonly leftOut: number;
};

/** A handler of a definition, such as `reports.nightly`, or its names. */
export type ScheduleTarget = { readonly service: string; readonly handler: string };

/** Schedules at run time: `admin.schedules` of the client, and `schedules` of an embedded or test engine. */
export interface Schedules {
  /**
   * Creates a schedule. Repeating this with the same settings changes nothing; with others it throws `schedule-exists`.
   *
   * @example await schedules.create("report.acme", reports.nightly, { cron: "0 2 * * *", zone: "Europe/Berlin", scope: "acme" });
   */
  create(
    name: string,
    target: ScheduleTarget,
    options: ScheduleOptions & ScheduleCreation,
  ): Promise<ScheduleInfo>;
  /** With its next ten times and its history. */
  get(name: string): Promise<ScheduleInfo>;
  /** One page: the declared schedules, then the others, by name. */
  list(
    filter?: ScheduleFilter & { readonly limit?: number; readonly cursor?: string },
  ): Promise<Page<ScheduleInfo>>;
  /** Changes the options that are named. Of a declared schedule they stay so, whatever code is deployed. */
  update(name: string, changes: ScheduleChanges): Promise<ScheduleInfo>;
  /** Its times are skipped until `resume`, also those that wait. Runs that have begun go on. */
  pause(name: string, reason?: string): Promise<ScheduleInfo>;
  resume(name: string): Promise<ScheduleInfo>;
  /** Runs it now, also if it is paused or has ended. The rule for overlaps holds, so look at the outcome. */
  run(name: string, options?: { readonly overlap?: Overlap }): Promise<ScheduleTime>;
  /** Runs the past occurrences of the current settings that have not run. */
  backfill(name: string, request: BackfillRequest): Promise<BackfillResponse>;
  /** Removes it with its history, and returns it. Runs that have begun go on. */
  delete(name: string): Promise<ScheduleInfo>;
}
