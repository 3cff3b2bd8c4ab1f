/**
 * The stored rows of schedules. Each schedule has its own row, one timer, and a ring buffer of history rows, so the cost of
 * firing a schedule does not depend on how many schedules exist.
 */
import type { OverlapPolicy, StoredScheduleSettings } from "@holdfast/protocol";

/** An occurrence of a schedule. `at` is the time at which it fires: `due` plus jitter. */
export type PlannedOccurrence = { readonly due: number; readonly at: number };

/** The settings that determine when a schedule fires. */
export type ScheduleTiming = Pick<
  StoredScheduleSettings,
  "cron" | "every" | "zone" | "start" | "end" | "jitter"
>;

/** A timing that applied from `after` (exclusive) to `until` (inclusive). */
export type PastScheduleTiming = {
  readonly timing: ScheduleTiming;
  readonly after: number;
  readonly until: number;
};

/** A period in which a schedule started runs, from `from` (inclusive) to `until` (exclusive). */
export type ScheduleRunPeriod = {
  readonly from: number;
  readonly until: number;
  /** Identifies the calendar whose occurrences in this period all ran. Absent if it is unknown which occurrences ran. */
  readonly calendar?: number;
  /** Set if the period represents the runs that started before the sixth edition. */
  readonly isLegacy?: true;
};

/**
 * The data that a backfill uses to decide whether another schedule might perform the same work. The profile is kept after
 * the schedule is deleted.
 */
export type BackfillProfile = {
  readonly name: string;
  readonly isDeclared: boolean;
  readonly settings: Pick<StoredScheduleSettings, "service" | "handler" | "key"> & ScheduleTiming;
  /** Hash of `key`, `scope`, `limitKey` and `input`. A collision only makes a backfill ask for confirmation. */
  readonly argumentsHash: number;
  readonly createdAt: number;
  /** The periods in which the schedule was undeclared or deleted, oldest first. */
  readonly absences: readonly ScheduleRunPeriod[];
  /** The periods of the occurrences that ran or are waiting. */
  readonly runs: readonly ScheduleRunPeriod[];
};

export type ScheduleCounts = { ran: number; skipped: number; missed: number; lastMissedAt: number };

export type ScheduleRow = {
  readonly name: string;
  /** The names that a declared schedule had before it was renamed, oldest first. */
  readonly formerNames?: readonly string[];
  /** The settings that the code declares, or last declared. Absent for a schedule that was created at run time. */
  declared?: StoredScheduleSettings;
  /** The settings that were set at run time. They override the declared settings. */
  set: Partial<StoredScheduleSettings>;
  readonly createdAt: number;
  modifiedAt: number;
  /** When the timing last changed. The current timing applies only to later occurrences. */
  since: number;
  /**
   * The replaced timings that may still have occurrences without an outcome, oldest first. As long as this list has entries,
   * the schedule's timer is due.
   */
  earlier?: readonly PastScheduleTiming[];
  /**
   * The periods whose occurrences started runs, sorted by `from`. Absent until a run starts under the sixth edition or
   * later.
   */
  covered?: readonly ScheduleRunPeriod[];
  /** The periods in which the code did not declare the schedule, oldest first. Recorded since the sixth edition. */
  absences?: readonly ScheduleRunPeriod[];
  /**
   * The time zone that was set at run time before `every` replaced `cron`. It applies again if the schedule switches back to
   * `cron`.
   */
  formerZone?: string;
  /** When the last pause ended. */
  resumedAt?: number;
  /**
   * The next occurrence. Absent if the schedule has ended. Also absent until the server has computed it, in which case the
   * timer is due immediately.
   */
  next?: PlannedOccurrence;
  /** The key of the schedule's timer, or "" if there is none. */
  timer: string;
  /** Present while the schedule is paused. The value is the reason, which may be "". */
  paused?: string;
  /**
   * Set if the schedule has ended. `over` means that there are no further occurrences. `undeclared` means that the code no
   * longer declares the schedule. `unreadable` means that the server cannot compute the occurrences, and `detail` gives the
   * reason.
   */
  ended?: { readonly why: "over" | "undeclared" | "unreadable"; readonly detail?: string };
  /** The in-flight runs, and the occurrences that are waiting for those runs to complete. Both lists are sorted oldest first. */
  running: ScheduleRun[];
  waiting: ScheduleRun[];
  /** The total number of entries ever added to the history. */
  entries: number;
  readonly counts: ScheduleCounts;
};

export type ScheduleRun = DueOccurrence & {
  /** The number of the run's history entry. */
  readonly entry: number;
  /**
   * Absent for a run that the overlap policy treats as on time.
   * - `backfill`: a backfill requested the run.
   * - `delayed`: an outage or a backfill delayed the run.
   * - `catch-up`: the run was due during an outage and falls within `catchUp`, so the overlap policy never skips it.
   */
  kind?: "backfill" | "delayed" | "catch-up";
  /** Set until the other partition that owns the run has reported whether it started. */
  isSent?: true;
};

/** What a run's partition reports to the schedule. The run gets another ID if its workflow has reserved one. */
export type ScheduleRunReport =
  | { readonly startedAs: string }
  | { readonly why: "exists" | "refused"; readonly detail: string }
  | ScheduleRunOutcome;

/** `message` is the shortened message of the failure. */
export type ScheduleRunOutcome = {
  readonly result: NonNullable<ScheduleHistoryRow["result"]>;
  readonly message: string;
};

export type RunSkipReason =
  | "overlap"
  | "replaced"
  | "paused"
  | "undeclared"
  | "exists"
  | "late"
  | "backlog"
  | "refused"
  | "unreadable";

/** A history entry: one occurrence, or several consecutive occurrences that did not run for the same reason. */
export type ScheduleHistoryRow = {
  readonly due: number;
  at: number;
  outcome: "ran" | "waiting" | "skipped" | "missed";
  why?: RunSkipReason;
  /** The id of the conflicting invocation, or the message of a rejection. */
  detail?: string;
  readonly by?: "run" | "backfill";
  id?: string;
  result?: "succeeded" | "failed" | "cancelled";
  /** Set if the entry covers several occurrences. `isMore` is true if there were more than `count`. */
  several?: { readonly last: number; readonly count: number; readonly isMore: boolean };
};

/** The totals of all schedules in the partition, including deleted ones. `schedules` is the current number of schedules. */
export type ScheduleTotalsRow = ScheduleCounts & { schedules: number };

/** An occurrence to run, with the id for its invocation. */
export type DueOccurrence = {
  readonly due: number;
  readonly id: string;
  /** The calendar of the occurrence, and that calendar's next occurrence. Absent for a manual run, and before the sixth edition. */
  readonly covers?: { readonly calendar: number; readonly until: number };
};

export type ScheduleChange =
  | {
      readonly op: "create";
      readonly settings: StoredScheduleSettings;
      readonly replace: boolean;
      readonly paused: boolean;
    }
  | {
      readonly op: "update";
      readonly set: Partial<StoredScheduleSettings>;
      readonly unset: ReadonlyArray<keyof StoredScheduleSettings>;
    }
  | { readonly op: "pause"; readonly reason: string }
  | { readonly op: "resume" }
  | { readonly op: "delete" }
  /** Removes what deletions have kept. `profiles` are row keys, which the server finds because no index has their names. */
  | { readonly op: "purge"; readonly profiles: readonly string[] }
  | {
      readonly op: "run" | "backfill";
      readonly times: readonly DueOccurrence[];
      readonly overlap?: OverlapPolicy;
      /**
       * If set, occurrences that have already run or are waiting are omitted. Another backfill may have been applied since
       * the server checked for them.
       */
      readonly once?: true;
    };

/** The occurrences that the server computed for a schedule whose timer is due. */
export type DueOccurrences = {
  readonly timer: string;
  /** Occurrences that are too late to run, or all remaining ones of an undeclared schedule. They come before `times`. */
  readonly late?: {
    readonly first: number;
    readonly last: number;
    readonly count: number;
    readonly isMore: boolean;
  };
  readonly times: readonly DueOccurrence[];
  /** Set if an outage delayed the server's report of these occurrences. */
  readonly afterOutage?: true;
  /** The next occurrence. Absent if there is none. */
  readonly next?: PlannedOccurrence;
  /** The reason why the occurrences cannot be computed, such as a time zone that is unknown on this machine. */
  readonly problem?: string;
};
