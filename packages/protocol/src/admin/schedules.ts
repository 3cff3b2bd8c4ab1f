import type {
  OverlapPolicy,
  ScheduleOptionsPatch,
  ScheduleJson,
  ScheduleOptions,
  ScheduleSettings,
} from "../schedules.ts";
import type { Page } from "./pagination.ts";

export const SCHEDULE_STATUSES = ["active", "paused", "ended"] as const;

export type ScheduleInfo = ScheduleSettings & {
  readonly name: string;
  readonly status: (typeof SCHEDULE_STATUSES)[number];
  /** The reason why the schedule is paused or has ended. */
  readonly reason?: string;
  /** A human-readable description of the timing, such as "At 02:00 every day (Europe/Berlin)". The wording may change. */
  readonly meaning?: string;
  /**
   * Warnings about options that other schedulers interpret differently, or that new schedules can no longer use. Absent if
   * there are none.
   */
  readonly warnings?: readonly string[];
  /** True if the schedule is, or was, declared in code. */
  readonly declared: boolean;
  /** The options of a declared schedule that an operator has overridden. */
  readonly overridden: ReadonlyArray<keyof ScheduleJson>;
  /** The next ten occurrences, without jitter. Lists include only the next one. */
  readonly next: readonly string[];
  /** The ids of the schedule's in-flight runs. */
  readonly running: readonly string[];
  /** The number of occurrences that are waiting for those runs. */
  readonly waiting: number;
  /** Totals since the schedule was created. */
  readonly counts: { readonly ran: number; readonly skipped: number; readonly missed: number };
  readonly lastMissedAt?: string;
  /** The history of occurrences, newest first. Lists include only the newest entry. */
  readonly times: readonly ScheduleTime[];
  readonly createdAt: string;
  readonly modifiedAt: string;
};

/** The outcome of one occurrence, or of several consecutive occurrences that did not run for the same reason. */
export type ScheduleTime = {
  readonly due: string;
  /**
   * If the entry covers several occurrences, the last due time and the number of occurrences. If `countIsMinimum` is set,
   * `count` is a lower bound.
   */
  readonly lastDue?: string;
  readonly count?: number;
  readonly countIsMinimum?: true;
  readonly outcome: "ran" | "waiting" | "skipped" | "missed";
  /** The reason, phrased to follow "skipped because" or "missed because". */
  readonly reason?: string;
  /** When the outcome was decided. */
  readonly at: string;
  /** The manual operation that triggered the occurrence. Absent for a regular occurrence. */
  readonly by?: "run" | "backfill";
  readonly invocationId?: string;
  /** Absent until the run has completed. "cancelled" also covers runs that were killed. */
  readonly result?: "succeeded" | "failed" | "cancelled";
};

/** `GET /schedules`. All given conditions must match. */
export type ScheduleFilter = {
  /** Matches schedules whose name starts with this prefix. */
  readonly prefix?: string;
  readonly service?: string;
  readonly scope?: string;
  readonly status?: ScheduleInfo["status"];
  /** Matches only schedules that have missed an occurrence. */
  readonly missed?: boolean;
};

/** The options in the body of `POST /schedules`, in addition to the name and the settings. */
export type CreateScheduleOptions = {
  /** Replaces an existing schedule with this name. Its history and its pause state are kept. */
  readonly replace?: boolean;
  /** Creates the schedule paused. If the schedule already exists, pauses it. */
  readonly paused?: boolean;
  /** Validates the schedule and returns its next occurrences, without creating it. */
  readonly dryRun?: boolean;
};

export type BackfillRequest = {
  /** Both ends are inclusive. A date without a time, such as "2030-01-31", means that whole day in the schedule's zone. */
  readonly from: Date | string;
  readonly to: Date | string;
  /** Default "queue": one run at a time. */
  readonly overlap?: OverlapPolicy;
  /** Runs every occurrence in the range, including those that already ran. */
  readonly again?: boolean;
  /**
   * Also runs occurrences for which the history does not show whether they ran. Without this option, a range that contains
   * such occurrences throws `schedule-history-incomplete`.
   */
  readonly includeUnknown?: boolean;
  readonly dryRun?: boolean;
};

export type BackfillResponse = {
  /** The occurrences that were submitted to the schedule, oldest first. */
  readonly times: readonly string[];
  /** The number of occurrences that were omitted because they already ran or are waiting. */
  readonly leftOut: number;
};

/** A handler from a service definition, such as `reports.nightly`, or its service and handler names. */
export type ScheduleTarget = { readonly service: string; readonly handler: string };

/**
 * Manages schedules at run time. Available as `admin.schedules` on the client, and as `schedules` on an embedded or test
 * engine.
 */
export interface Schedules {
  /**
   * Creates a schedule. Repeating the call with the same settings changes nothing. With different settings it throws
   * `schedule-exists`.
   *
   * @example
   * await schedules.create("report.acme", reports.nightly, { cron: "0 2 * * *", zone: "Europe/Berlin", scope: "acme" });
   */
  create(
    name: string,
    target: ScheduleTarget,
    options: ScheduleOptions & CreateScheduleOptions,
  ): Promise<ScheduleInfo>;
  /** Returns a schedule, with its next ten occurrences and its history. */
  get(name: string): Promise<ScheduleInfo>;
  /** Returns one page of schedules. Declared schedules come first, and each group is sorted by name. */
  list(
    filter?: ScheduleFilter & { readonly limit?: number; readonly cursor?: string },
  ): Promise<Page<ScheduleInfo>>;
  /** Changes the given options. For a declared schedule, the changes persist across deployments. */
  update(name: string, changes: ScheduleOptionsPatch): Promise<ScheduleInfo>;
  /**
   * Pauses a schedule. Its occurrences are skipped until `resume`, including those that are waiting. In-flight runs
   * continue.
   */
  pause(name: string, reason?: string): Promise<ScheduleInfo>;
  resume(name: string): Promise<ScheduleInfo>;
  /**
   * Runs a schedule now, even if it is paused or has ended. The overlap policy still applies, so check the returned
   * `outcome`.
   */
  run(name: string, options?: { readonly overlap?: OverlapPolicy }): Promise<ScheduleTime>;
  /** Runs past occurrences that have not run yet. The occurrences are computed from the schedule's current settings. */
  backfill(name: string, request: BackfillRequest): Promise<BackfillResponse>;
  /** Deletes a schedule and its history, and returns the schedule. In-flight runs continue. */
  delete(name: string): Promise<ScheduleInfo>;
  /**
   * Deletes a schedule if it exists, and erases the name, key and run periods that a deletion keeps. A later backfill can then
   * repeat its occurrences. `purged` is false if nothing was stored under the name.
   */
  purge(name: string): Promise<{ readonly purged: boolean }>;
}
